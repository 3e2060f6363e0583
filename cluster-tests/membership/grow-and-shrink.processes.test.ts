// A cluster grows from three nodes and shrinks back while a driver with default policies reads and writes at QUORUM
// without errors.
// With GROW_TO, the test also adds a view, checks each node's SSTables, replaces the first node at the end, and prints
// timings.
//
//   GROW_TO=6 GROW_ROWS=200000 npx vitest run cluster-tests/membership/grow-and-shrink.processes.test.ts
import { Client, type errors, types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { addressAfter } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS, LONG_TIMEOUTS } from "../processes/cluster.ts"
import { belvedere, launch, temporaryDirectory } from "../processes/launcher.ts"
import { sampled } from "../tiers/sample.ts"
import { throttle } from "../processes/throttle.ts"

const MAX_NODES = Number(process.env["GROW_TO"] ?? 4)
const ROWS = Number(process.env["GROW_ROWS"] ?? sampled(500, 2000))
const IS_WHOLE = process.env["GROW_TO"] !== undefined
const WRITERS = 4
/** The keys of a table that is written only before the first range movement. */
const STILL_KEYS = Array.from({ length: 200 }, (_, index) => `k${index}`).sort()

/** Writes rows and reads them back until `end()` is called. */
class Load {
  readonly errors: string[] = []
  written = ROWS
  #isEnded = false
  readonly #client: Client
  readonly #ended: Promise<unknown>

  constructor(client: Client) {
    this.#client = client
    this.#ended = Promise.all(Array.from({ length: WRITERS }, () => this.#run()))
  }

  async end(): Promise<void> {
    this.#isEnded = true
    await this.#ended
  }

  async #run(): Promise<void> {
    while (!this.#isEnded) {
      await throttle(50)
      const id = this.written++
      try {
        await insert(this.#client, id)
        const { rowLength } = await this.#client.execute("SELECT v FROM ks.t WHERE id = ?", [id], {
          isIdempotent: true,
        })
        if (rowLength !== 1) this.errors.push(`row ${id} is missing`)
      } catch (error) {
        this.errors.push(`${String(error)}, coordinator ${(error as errors.ResponseError).coordinator}`)
      }
    }
  }
}

function insert(client: Client, id: number): Promise<unknown> {
  return client.execute("INSERT INTO ks.t (id, v) VALUES (?, ?)", [id, `value ${id}`], { isIdempotent: true })
}

/** Asserts that, after a cleanup, each node's SSTables hold exactly the keys that the driver says the node owns. */
async function expectPlaced(contactPoint: string, nodes: number): Promise<void> {
  // Use a new client, because this driver does not recompute a keyspace's replicas when the ring changes.
  const client = new Client({ contactPoints: [contactPoint], localDataCenter: "datacenter1" })
  onTestFinished(() => client.shutdown())
  await client.connect()
  expect(client.hosts.length).toBe(nodes)
  for (const host of client.hosts.values()) {
    const address = host.address.split(":")[0] as string
    expect(await belvedere("nodetool", "-h", address, "cleanup", "ks", "still")).toMatchObject({ code: 0 })
    const files = new Set<string>()
    for (const key of STILL_KEYS) {
      const answer = await fetch(`http://${address}:7199/operations/getsstables?keyspace=ks&table=still&key=${key}`, {
        method: "POST",
      })
      for (const file of ((await answer.json()) as { sstables: string[] }).sstables) files.add(file)
    }
    const dumps = await Promise.all([...files].map(async (file) => (await belvedere("sstabledump", "-e", file)).out))
    const owned = STILL_KEYS.filter((key) => client.getReplicas("ks", Buffer.from(key)).includes(host))
    expect([...new Set(dumps.join().match(/k\d+/g))].sort(), address).toEqual(owned)
  }
}

test(`from 3 nodes to ${MAX_NODES} and back: no error, and no row is lost`, async () => {
  const directory = temporaryDirectory()
  const first = addressAfter(FIRST_ADDRESS, 140)
  // The full run also fails if a request stalls, which needs an idle machine.
  const timeouts = IS_WHOLE ? [] : sampled(LONG_TIMEOUTS, [])
  const launched = await launch("belvedere start", directory.path, first, ["--empty", "--nodes", "3"], timeouts)
  const client = new Client({
    contactPoints: [`${first}:9042`],
    localDataCenter: "datacenter1",
    socketOptions: timeouts.length > 0 ? { readTimeout: 90_000 } : {},
    queryOptions: { consistency: types.consistencies.quorum, prepare: true, fetchSize: 100_000 },
  })
  const cluster = async (...args: readonly string[]): Promise<void> => {
    const startedMs = performance.now()
    expect(await belvedere("cluster", ...args, "--data", directory.path)).toMatchObject({ code: 0, error: "" })
    if (IS_WHOLE) console.log(`${args.join(" ")}: ${((performance.now() - startedMs) / 1000).toFixed(1)} s`)
  }
  let load: Load | undefined
  try {
    await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
    await client.execute("CREATE TABLE ks.t (id int PRIMARY KEY, v text)")
    if (IS_WHOLE) await client.execute("CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t PRIMARY KEY (v, id)")
    for (let id = 0; id < ROWS; id += 50)
      await Promise.all(Array.from({ length: 50 }, (_, index) => insert(client, id + index)))
    await client.execute(
      "CREATE TABLE ks.still (k text PRIMARY KEY) WITH compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': false}",
    )
    await Promise.all(
      STILL_KEYS.map((key) =>
        client.execute("INSERT INTO ks.still (k) VALUES (?)", [key], { consistency: types.consistencies.all }),
      ),
    )
    load = new Load(client)
    for (let node = 4; node <= MAX_NODES; node++) await cluster("add")
    if (IS_WHOLE) await expectPlaced(first, MAX_NODES)
    for (let node = 2; node <= MAX_NODES - 2; node++) await cluster("remove", `node${node}`)
    await load.end()
    expect(load.errors).toEqual([])
    if (IS_WHOLE) {
      await cluster("replace", "node1")
      const rows = async (table: string): Promise<string[]> =>
        (await client.execute(`SELECT id, v FROM ks.${table}`, [], { consistency: types.consistencies.all })).rows
          .map((row) => row.values().join())
          .sort()
      await expect.poll(() => rows("by_v"), { timeout: 60_000, interval: 1000 }).toEqual(await rows("t"))
      await expectPlaced(first, 3)
    }
    const { rowLength } = await client.execute("SELECT id FROM ks.t", [], { consistency: types.consistencies.all })
    expect(rowLength).toBe(load.written)
    const { out } = await belvedere("cluster", "status", "--data", directory.path)
    expect(out.match(/running/g)).toHaveLength(3)
  } finally {
    await load?.end()
    await client.shutdown()
    launched.process.kill("SIGTERM")
    await launched.exit
    directory.remove()
  }
})
