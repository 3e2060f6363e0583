// A rolling upgrade of two data centres of three real nodes, under local writes in both.
import { Client, type Host, types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { PREVIOUS_RELEASE, RELEASE, RELEASE_NAMES } from "../../coordinator/cluster/release.ts"
import { FEW_TOKENS } from "../processes/cluster.ts"
import { LAUNCHER } from "../processes/launcher.ts"
import { throttle } from "../processes/throttle.ts"
import { NOTHING_FOUND } from "../simulated/view-session.ts"
import { POLL_OPTIONS, RealNodes } from "./real-nodes.ts"

/** The column g of each row, by its id. */
type Model = Map<number, number>

/** Even nodes are in datacenter1, and odd nodes in datacenter2. */
const NODES = [0, 1, 2, 3, 4, 5]
const VIEWS: Readonly<Record<string, string>> = {
  plain: "SELECT g, id FROM ks.t PRIMARY KEY (g, id)",
  sums: "SELECT g, sum(id) AS total FROM ks.t GROUP BY g",
  staged: "SELECT g, sum(id) AS total FROM ks.t GROUP BY g ORDER BY total DESC, g LIMIT 3",
  synchronous: "SELECT g, id FROM ks.t PRIMARY KEY (g, id) WITH synchronous_updates = true",
}
const LONG = { readTimeout: 90_000 }

test("no request fails in either centre, and the views converge although updates are pending at the gate", async () => {
  const nodes = new RealNodes("--testing", ...FEW_TOKENS)
  const previous = nodes.install(RELEASE_NAMES[PREVIOUS_RELEASE]!)
  for (const index of NODES) await nodes.start(index, previous, ...centreOf(index), ...(index === 0 ? ["--begin"] : []))
  for (const statement of [
    "CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 3, 'datacenter2': 3}",
    "CREATE TABLE ks.t (id int PRIMARY KEY, g int)",
    ...Object.entries(VIEWS).map(([name, query]) => `CREATE MATERIALIZED VIEW ks.${name} AS ${query}`),
    "WAIT FOR ALL VIEWS IN KEYSPACE ks USING TIMEOUT 80s",
  ])
    await nodes.client.execute(statement, [], LONG)
  const load = new Load(nodes)
  const allButLast = NODES.slice(0, -1)
  for (const index of allButLast) await roll(nodes, load, index)

  await setLagging(nodes, allButLast, ["ks.plain", "ks.sums", "ks.staged"])
  await load.untilMoreWrites()
  const upgraded = (): boolean[] =>
    nodes.logs.map((log) => log.includes(`The cluster is upgraded to ${RELEASE_NAMES[RELEASE]}`))
  expect(upgraded()).not.toContain(true)
  for (const index of allButLast) expect((await healthOf(nodes, index)).pendingViewUpdates).toBeGreaterThan(0)
  await roll(nodes, load, NODES.at(-1)!)
  await expect.poll(upgraded, POLL_OPTIONS).not.toContain(false)
  await setLagging(nodes, allButLast, [])
  await load.untilMoreWrites()
  await load.end()

  // The replicas are read before the wait, whose repair would hide a write that never crossed to the other centre.
  for (const index of NODES)
    for (const [name, lines] of Object.entries(expectedLines(load.model)))
      await expect
        .poll(() => load.linesOn(index, name), { ...POLL_OPTIONS, message: `${name} on node ${index}` })
        .toEqual(lines.toSorted())
  await nodes.client.execute("WAIT FOR ALL VIEWS IN KEYSPACE ks USING TIMEOUT 80s", [], LONG)
  for (const name of Object.keys(VIEWS)) {
    const found = (await nodes.client.execute(`REPAIR MATERIALIZED VIEW ks.${name} DRY RUN`, [], LONG)).first()
    for (const [column, value] of Object.entries(NOTHING_FOUND))
      expect(String(found[column]), `${column} in ${name}`).toBe(String(value))
  }
})

/** A client in each centre, which moves rows between groups and reads each write back from the synchronous view. */
class Load {
  readonly model: Model = new Map()
  readonly #nodes: RealNodes
  readonly #clients: Client[]
  readonly #loops: Promise<void>[]
  readonly #written = [0, 0]
  readonly #failures: string[] = []
  #isDone = false

  constructor(nodes: RealNodes) {
    this.#nodes = nodes
    this.#clients = [0, 1].map(
      (centre) =>
        new Client({
          contactPoints: [nodes.addressOf(centre)],
          localDataCenter: `datacenter${centre + 1}`,
          socketOptions: LONG,
          queryOptions: { consistency: types.consistencies.localQuorum, isIdempotent: true, prepare: true },
        }),
    )
    this.#loops = this.#clients.map((client, centre) => this.#run(client, centre))
    onTestFinished(async () => {
      this.#isDone = true
      await Promise.all(this.#clients.map((client) => client.shutdown()))
    })
  }

  async untilMoreWrites(): Promise<void> {
    const goals = this.#written.map((count) => count + 10)
    const isReached = (): boolean => goals.every((goal, centre) => this.#written[centre]! >= goal)
    await expect.poll(() => isReached() || this.#failures.length > 0, POLL_OPTIONS).toBe(true)
    expect(this.#failures).toEqual([])
  }

  async end(): Promise<void> {
    this.#isDone = true
    await Promise.all(this.#loops)
    expect(this.#failures).toEqual([])
  }

  /** Returns the node as the client of its centre knows it. */
  hostOf(index: number): Host {
    return this.#clients[index % 2]!.hosts.get(`${this.#nodes.addressOf(index)}:9042`)
  }

  async linesOn(index: number, table: string): Promise<string[]> {
    const options = { host: this.hostOf(index), consistency: types.consistencies.localOne }
    const { rows } = await this.#clients[index % 2]!.execute(`SELECT * FROM ks.${table}`, [], options)
    return rows.map((row) => `${row["g"]} ${row["total"] ?? row["id"]}`).toSorted()
  }

  async #run(client: Client, centre: number): Promise<void> {
    while (!this.#isDone && this.#failures.length < 20) {
      await throttle(100)
      // Each row is written three times and then left alone, so later writes do not hide a lost update.
      const count = this.#written[centre]!++
      const [id, g] = [2 * Math.floor(count / 3) + centre, count % 7]
      try {
        await client.execute("INSERT INTO ks.t (id, g) VALUES (?, ?)", [id, g])
        this.model.set(id, g)
        const { rowLength } = await client.execute("SELECT id FROM ks.synchronous WHERE g = ? AND id = ?", [g, id])
        expect(rowLength, `row ${id} in group ${g}`).toBe(1)
      } catch (error) {
        this.#failures.push(`datacenter${centre + 1}: ${String(error)}`)
      }
    }
  }
}

function centreOf(index: number): string[] {
  return ["--data-center", `datacenter${(index % 2) + 1}`]
}

async function roll(nodes: RealNodes, load: Load, index: number): Promise<void> {
  await load.untilMoreWrites()
  await nodes.nodetool(index, "drain")
  await nodes.stop(index)
  await nodes.start(index, LAUNCHER, ...centreOf(index))
  await expect.poll(() => load.hostOf(index).isUp(), POLL_OPTIONS).toBe(true)
  for (const observer of NODES)
    await expect.poll(async () => (await healthOf(nodes, observer)).up, POLL_OPTIONS).toHaveLength(NODES.length)
}

async function healthOf(nodes: RealNodes, index: number): Promise<{ up: number[]; pendingViewUpdates: number }> {
  const response = await fetch(`http://${nodes.addressOf(index)}:7199/health`)
  return (await response.json()) as { up: number[]; pendingViewUpdates: number }
}

async function setLagging(nodes: RealNodes, indexes: readonly number[], laggingViews: string[]): Promise<void> {
  const request = { method: "PUT", body: JSON.stringify({ laggingViews }) }
  for (const index of indexes)
    expect((await fetch(`http://${nodes.addressOf(index)}:7199/faults`, request)).ok).toBe(true)
}

function expectedLines(model: Model): Record<string, string[]> {
  const rows = [...model].map(([id, g]) => `${g} ${id}`)
  const totals = new Map<number, number>()
  for (const [id, g] of model) totals.set(g, (totals.get(g) ?? 0) + id)
  const sums = [...totals].sort((a, b) => b[1] - a[1] || a[0] - b[0]).map((pair) => pair.join(" "))
  return { t: rows, plain: rows, synchronous: rows, sums, staged: sums.slice(0, 3) }
}
