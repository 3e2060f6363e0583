// Randomized test of membership changes (membership-changes.ts). Clients use all nodes while members join, move, leave,
// lose their disks and are replaced or removed, and while the replication factor changes. Kills, partitions, stalls and
// clock skew happen at the same time. The test checks three laws:
//
// 1. Registers and sets that are changed by conditional updates are linearizable, at any commit consistency level.
// 2. A scan at QUORUM finds every write, including deletions, that was acknowledged at QUORUM before it began.
// 3. Every membership change finishes, and afterwards the view has the same rows as its base table.
import { expect } from "vitest"
import {
  CONSISTENCY,
  CasWriteUnknownError,
  type Consistency,
  RequestError,
  WriteFailureError,
  WriteTimeoutError,
} from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import { type Operation, whyNotLinearizable } from "../../simulation/checkers/linearizability.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientResult } from "../../simulation/cluster/simulated-client.ts"
import { rowsOf, run } from "../simulated/members.ts"
import { MembershipChanges } from "../simulated/membership-changes.ts"
import { pick } from "../simulated/random-views.ts"
import { forSeeds } from "../simulated/seeds.ts"

const KEYS = [0, 1, 2, 3, 4, 5]
const ROWS = 30
const CLIENT_TIMEOUT_MS = 8000
/** The maximum number of operations per client. It keeps the histories short enough for the linearizability check. */
const MAX_OPERATIONS = 80

/** A register, and the set of all values that it has had, ascending. */
interface State {
  readonly v: number | null
  readonly all: readonly number[]
}

class Clients {
  readonly histories = KEYS.map((): Operation<State>[] => [])
  readonly #cluster: SimulatedCluster
  readonly #random: Random
  readonly #known = new Map<number, number | null>()
  /**
   * The values that a scan may find in each row: the last acknowledged one, and all attempted since. Null means
   * deleted.
   */
  readonly #allowed = Array.from({ length: ROWS }, (): (number | null)[] => [null])
  #value = 0

  constructor(cluster: SimulatedCluster, random: Random) {
    this.#cluster = cluster
    this.#random = random
  }

  async conditional(): Promise<unknown> {
    const key = pick(this.#random, KEYS)
    if (this.#random.below(4) === 0) return this.readSerially(key)
    const [expected, value, calledMs] = [this.#known.get(key) ?? null, ++this.#value, this.#nowMs]
    const text = `UPDATE ks.registers SET v = ${value}, had = had + {${value}} WHERE k = ${key} IF v = ${expected}`
    const answer = await this.#ask(text, pick(this.#random, [CONSISTENCY.any, CONSISTENCY.one, CONSISTENCY.quorum]))
    const isUnknown = answer === null || answer instanceof CasWriteUnknownError
    const isCommit =
      (answer instanceof WriteTimeoutError || answer instanceof WriteFailureError) && answer.writeType === "SIMPLE"
    if (answer instanceof RequestError && !isUnknown && !isCommit) return
    const row = answer === null || answer instanceof RequestError ? undefined : answer.rows[0]
    const isRefused = row?.[0]?.[0] === 0
    this.#known.set(key, isRefused ? (row?.[1]?.readInt32BE(0) ?? null) : value)
    const apply = (state: State): State | null => {
      if (isRefused) return state.v === expected ? null : state
      return state.v === expected ? { v: value, all: [...state.all, value].sort((a, b) => a - b) } : null
    }
    return this.histories[key]?.push({
      calledMs,
      respondedMs: isUnknown ? Infinity : this.#nowMs,
      text: `${text}: ${!isRefused}`,
      apply,
    })
  }

  async readSerially(key: number): Promise<boolean> {
    const calledMs = this.#nowMs
    const answer = await this.#ask(`SELECT JSON v, had FROM ks.registers WHERE k = ${key}`, CONSISTENCY.serial)
    if (answer === null || answer instanceof RequestError) return false
    const text = answer.rows[0]?.[0]?.toString() ?? "{}"
    const { v = null, had = [] } = JSON.parse(text) as { v?: number; had?: number[] }
    const apply = (state: State): State | null => (state.v === v && state.all.join() === had.join() ? state : null)
    this.histories[key]?.push({ calledMs, respondedMs: this.#nowMs, text, apply })
    return true
  }

  /** Runs one non-conditional write or a scan. Calls must not overlap, because the model assumes a single writer. */
  async plain(): Promise<void> {
    const [k, stamp, kind] = [this.#random.below(ROWS), ++this.#value, this.#random.below(6)]
    if (kind === 0) return void (await this.scan())
    const value = kind === 1 ? null : stamp
    const change =
      value === null
        ? `DELETE FROM ks.t USING TIMESTAMP ${stamp}`
        : `UPDATE ks.t USING TIMESTAMP ${stamp} SET v = ${value}`
    const answer = await this.#ask(`${change} WHERE k = ${k}`, CONSISTENCY.quorum)
    if (answer === null || answer instanceof RequestError) this.#allowed[k]?.push(value)
    else this.#allowed[k] = [value]
  }

  async scan(): Promise<boolean> {
    const answer = await this.#ask("SELECT k, v FROM ks.t", CONSISTENCY.quorum)
    if (answer === null || answer instanceof RequestError) return false
    const found = new Map(answer.rows.map(([k, v]) => [k?.readInt32BE(0), v?.readInt32BE(0)]))
    for (const [k, allowed] of this.#allowed.entries())
      expect(allowed, `law 2: row ${k}`).toContain(found.get(k) ?? null)
    return true
  }

  get #nowMs(): number {
    return this.#cluster.simulation.clock.monotonicMs()
  }

  /** Runs a statement on a random serving node. Returns the result, the error, or null if no response came in time. */
  async #ask(text: string, consistency: Consistency): Promise<ClientResult | RequestError | null> {
    const serving = this.#cluster.running.filter(({ parts }) => parts.isReady)
    if (serving.length === 0) return new RequestError(0, "no node serves clients")
    const answer = this.#cluster
      .client(pick(this.#random, serving).node)
      .query(text, { consistency })
      .catch((error: unknown) => {
        if (error instanceof RequestError) return error
        throw error
      })
    return Promise.race([answer, this.#cluster.simulation.clock.sleep(CLIENT_TIMEOUT_MS).then(() => null)])
  }
}

forSeeds("nothing is lost while members change", 2, async (_seed, environment) => {
  const changes = await MembershipChanges.start(environment, "ks")
  const { cluster } = changes
  const { clock, random } = cluster.simulation
  await run(cluster, 1, `CREATE KEYSPACE ks WITH replication = ${environment.replicationText}`)
  await run(cluster, 1, "CREATE TABLE ks.registers (k int PRIMARY KEY, v int, had set<int>)")
  await run(cluster, 1, "CREATE TABLE ks.t (k int PRIMARY KEY, v int)")
  await run(
    cluster,
    1,
    "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)",
  )
  environment.startBackgroundFaults(cluster)
  const clients = new Clients(cluster, random.child("clients"))
  let isChanging = true
  const repeat = async (turn: () => Promise<unknown>): Promise<void> => {
    for (let left = MAX_OPERATIONS; left > 0 && isChanging; left--)
      await turn().then(() => clock.sleep(random.float() * 300))
  }
  const change = (name: string): Promise<void> => clock.sleep(2000).then(() => changes.change(random.child(name)))
  try {
    const turns = [() => clients.plain(), () => clients.conditional(), () => clients.conditional()]
    const first = change("first")
    const others = Promise.all([changes.injectFaults(random.child("nemesis"), () => isChanging), ...turns.map(repeat)])
    // Each change gets the time limit of a step. With small pages and constant stalls, one can take eight minutes.
    await cluster.wait(Promise.race([first, others.then(() => first)]))
    await cluster.wait(Promise.all([change("second").then(() => (isChanging = false)), others]))
    environment.stopBackgroundFaults(cluster)
    const isQuiet = (): boolean => cluster.running.every(({ views }) => views.pending + views.dirty.views.length === 0)
    for (let left = 600; left > 0 && !(changes.isWhole && cluster.isStable && isQuiet()); left--)
      await cluster.sleep(1000)
    expect([changes.isWhole, cluster.isStable, isQuiet()], "law 3").toEqual([true, true, true])
    for (const key of KEYS) expect(await cluster.wait(clients.readSerially(key))).toBe(true)
    for (const history of clients.histories)
      expect(whyNotLinearizable(history, { v: null, all: [] }), "law 1").toBeNull()
    expect(await cluster.wait(clients.scan())).toBe(true)
    // Wait for hints in flight, which would change the table and the view between the two reads.
    await cluster.sleep(3000)
    const { node } = pick(random, cluster.running)
    expect(await rowsOf(cluster, node, "by_v", CONSISTENCY.one), "law 3").toEqual(
      await rowsOf(cluster, node, "t", CONSISTENCY.all),
    )
  } catch (error) {
    throw changes.explained(error)
  }
})
