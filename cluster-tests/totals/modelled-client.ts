// A client that alone writes the rows of one owner, and repeats each write until it is acknowledged. So whatever the
// faults, a read of its groups between two writes has one right answer.
import { expect } from "vitest"
import { CONSISTENCY, type Consistency, ERROR_CODE, RequestError } from "../../cql/errors.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { Random } from "../../runtime/random.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientOptions, ClientResult } from "../../simulation/cluster/simulated-client.ts"
import { pick } from "../../simulation/operator/draws.ts"
import { valuesOf } from "../simulated/view-session.ts"

export const TABLE = "CREATE TABLE ks.t (owner int, p int, c int, g int, a int, PRIMARY KEY ((owner, p), c))"
export const QUERY = "SELECT owner, g, count(*) AS n, sum(a) AS total FROM t WHERE c <> 3 GROUP BY owner, g"

type Row = Partial<Record<"marker" | "g" | "a", { readonly value: number | null; readonly untilSeconds: number }>>

const [PARTITIONS, ROWS] = [6, 5]
const MAX_ATTEMPTS = 300

/** Resolves with null if the request fails in a way that faults explain. */
export async function attempt(
  cluster: SimulatedCluster,
  random: Random,
  text: string,
  options: ClientOptions,
): Promise<ClientResult | null> {
  const { clock } = cluster.simulation
  const ready = cluster.running.filter(({ parts }) => parts.isReady)
  if (ready.length === 0) return null
  const node = pick(random, ready)
  let isOver = false
  const killed = async (): Promise<null> => {
    while (!isOver && cluster.running.includes(node)) await clock.sleep(200)
    return null
  }
  try {
    return await Promise.race([cluster.client(node.node).query(text, options), killed()])
  } catch (error) {
    if (
      kindOfError(error) !== "expected" ||
      (error instanceof RequestError && error.code >= ERROR_CODE.syntax && !text.startsWith("ALTER"))
    )
      throw error
    return null
  } finally {
    isOver = true
  }
}

export async function insist(...request: Parameters<typeof attempt>): Promise<ClientResult> {
  for (let left = MAX_ATTEMPTS; left > 0; left--) {
    const result = await attempt(...request)
    if (result !== null) return result
    await request[0].simulation.clock.sleep(300)
  }
  throw new Error(`${request[2]} never succeeds`)
}

export class ModelledClient {
  readonly #cluster: SimulatedCluster
  readonly #owner: number
  readonly #random: Random
  readonly #levels: readonly [write: Consistency, read: Consistency]
  readonly #rows: Row[][] = Array.from({ length: PARTITIONS }, () => [])
  #timestamp = 0

  constructor(cluster: SimulatedCluster, owner: number, hasDataCenters: boolean) {
    const { quorum, eachQuorum, localQuorum } = CONSISTENCY
    this.#cluster = cluster
    this.#owner = owner
    this.#random = cluster.simulation.random.child(`owner ${owner}`)
    this.#levels = hasDataCenters && owner > 0 ? [eachQuorum, owner === 1 ? localQuorum : eachQuorum] : [quorum, quorum]
  }

  async write(): Promise<void> {
    const nowSeconds = this.#nowSeconds
    const timestamp = (this.#timestamp = Math.max(this.#timestamp + 1, this.#cluster.simulation.clock.nowMicros()))
    await insist(this.#cluster, this.#random, this.#change(nowSeconds), {
      consistency: this.#levels[0],
      timestamp,
      nowSeconds,
    })
  }

  /** Compares the view with the model, if `send` gets an answer. */
  async check(view: string, send: typeof attempt): Promise<void> {
    const nowSeconds = this.#nowSeconds
    const text = `SELECT * FROM ks.${view}${pick(this.#random, ["", ` WHERE owner = ${this.#owner}`])}`
    const result = await send(this.#cluster, this.#random, text, { consistency: this.#levels[1], nowSeconds })
    if (result !== null)
      expect(
        valuesOf(result).filter(({ owner }) => owner === this.#owner),
        text,
      ).toEqual(this.#groupsAt(nowSeconds))
  }

  #change(nowSeconds: number): string {
    const random = this.#random
    const [p, c, ttl] = [random.below(PARTITIONS), random.below(ROWS), pick(random, [0, 0, 0, 0, 1, 3, 8, 5000])]
    const [g, a] = [pick(random, [0, 1, 2, null]), pick(random, [random.below(1000), random.below(1000), null])]
    const cell = (value: number | null): Row["g"] => ({ value, untilSeconds: ttl === 0 ? Infinity : nowSeconds + ttl })
    const [rows, where] = [this.#rows[p]!, `WHERE owner = ${this.#owner} AND p = ${p}`]
    const kind = pick(random, ["insert", "insert", "insert", "insert", "g", "a", "delete"] as const)
    if (kind === "insert") {
      rows[c] = { marker: cell(0)!, g: cell(g)!, a: cell(a)! }
      return `INSERT INTO ks.t (owner, p, c, g, a) VALUES (${this.#owner}, ${p}, ${c}, ${g}, ${a}) USING TTL ${ttl}`
    }
    if (kind !== "delete") {
      rows[c] = { ...rows[c], [kind]: cell({ g, a }[kind]) }
      return `UPDATE ks.t USING TTL ${ttl} SET ${kind} = ${{ g, a }[kind]} ${where} AND c = ${c}`
    }
    const [from, to, condition] = pick(random, [
      [0, ROWS, ""],
      [c, ROWS, `AND c >= ${c}`],
      [c, c + 1, `AND c = ${c}`],
    ] as const)
    rows.fill({}, from, to)
    return `DELETE FROM ks.t ${where} ${condition}`
  }

  #groupsAt(nowSeconds: number): object[] {
    const valueOf = (cell: Row["g"]): number | null =>
      cell !== undefined && nowSeconds < cell.untilSeconds ? cell.value : null
    const live = this.#rows.flatMap((rows) =>
      rows.filter((row, c) => c !== 3 && Object.values(row).some((cell) => valueOf(cell) !== null)),
    )
    return [0, 1, 2, null].flatMap((g) => {
      const rows = live.filter((row) => valueOf(row.g) === g)
      const amounts = rows.flatMap(({ a }) => valueOf(a) ?? [])
      const total = amounts.length === 0 ? null : amounts.reduce((sum, each) => sum + each)
      return rows.length === 0 ? [] : { owner: this.#owner, g, n: rows.length, total }
    })
  }

  get #nowSeconds(): number {
    return Math.floor(this.#cluster.simulation.clock.nowMicros() / 1e6)
  }
}
