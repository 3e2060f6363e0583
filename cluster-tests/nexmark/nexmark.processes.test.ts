// Runs examples/nexmark on three processes. SQLite receives the same writes, and takes nothing from the cluster but
// the processing times of bids.
import type { DatabaseSync } from "node:sqlite"
import { type Client, types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { type Event, Random, events, insert, labels } from "../../examples/nexmark/events.mjs"
import { FEW_TOKENS, startCluster } from "../processes/cluster.ts"
import { type Row, expectRows } from "../sql-views/harness/rows.ts"
import { SCHEMA, VIEWS } from "./scripts.ts"
import { QUERIES, openSqlite } from "./sqlite-queries.ts"
import { sampled } from "../tiers/sample.ts"

const EVENTS = 600
const INTERVAL_MS = 100

test("the Nexmark views equal SQLite's results after inserts, updates, deletions and a killed node", async () => {
  expect([...VIEWS.keys()]).toEqual(Object.keys(QUERIES))
  const timeouts = ["write", "read", "range"].flatMap((kind) => [`--${kind}-timeout`, "20000"])
  const cluster = await startCluster({
    nodes: 3,
    hasDefaultTimeouts: true,
    nodeArguments: [...timeouts, ...FEW_TOKENS],
  })
  onTestFinished(() => cluster.stop())
  using sqlite = openSqlite()
  const client = await cluster.client(1)
  for (const text of [...SCHEMA, ...VIEWS.values()]) await client.execute(text)
  const both = new BothDatabases(client, sqlite)
  const stream = [...labels(EVENTS), ...events(EVENTS, 1, INTERVAL_MS)]

  await both.insert(stream.slice(0, 400))
  await both.compare("inserts")
  // The round with the killed node has updates and deletions too.
  if (sampled(false, true)) {
    await both.update(2)
    await both.compare("updates")
    await both.delete(5)
    await both.compare("deletions")
  }

  // The node is killed while it has view updates to deliver, and misses writes of every kind.
  await both.insert(stream.slice(400, 500))
  await Promise.all([both.insert(stream.slice(500)), cluster.kill(3)])
  await both.update(3)
  await both.delete(3)
  await cluster.restart(3)
  for (const node of [1, 2]) await Promise.all([cluster.seen(node, 3, true), cluster.seen(3, node, true)])
  await both.compare("a restart", await cluster.client(3))
})

class BothDatabases {
  readonly #client: Client
  readonly #sqlite: DatabaseSync
  readonly #previous = new Map<string, Row[]>()

  constructor(client: Client, sqlite: DatabaseSync) {
    this.#client = client
    this.#sqlite = sqlite
  }

  async insert(stream: readonly Event[]): Promise<void> {
    for (const { table, row } of stream)
      this.#sqlite.exec(
        `INSERT INTO ${table} (${Object.keys(row).join()}) VALUES (${Object.values(row).map(literal).join()})`,
      )
    await insert(this.#client, stream.values())
    const ids = stream.filter(({ table }) => table === "bids").map(({ row }) => row.id)
    const select = `SELECT id, received FROM bids WHERE id IN (${ids.join()})`
    for (const { id, received } of await this.#client.execute(select, [], { consistency: types.consistencies.quorum }))
      this.#sqlite.exec(`INSERT INTO arrivals VALUES (${id}, ${received.getTime()})`)
  }

  /** Overwrites some columns of existing rows with those of another seed's events. */
  async update(seed: number): Promise<void> {
    const random = new Random(seed)
    await this.#execute(`UPDATE labels SET label = 'seed ${seed}' WHERE id = 0`)
    for (const { table, row } of events(EVENTS, seed, INTERVAL_MS)) {
      const { id, ...values } = row
      if (!this.#ids(table).includes(id) || random.below(table === "bids" ? 5 : 2) > 0) continue
      if (table === "bids") {
        // These values cause ties, lie on the bounds of price ranges and windows, and cover the hours of the day.
        values["price"] = random.pick([9999, 10_000, 999_999, 1_000_000, 2_000_000, 2_000_000, 100_000_000])
        values["at"] = Math.floor(Number(row["at"]) / 2000) * 2000 + random.pick([0, 0, 7, 8, 19, 20]) * 3_600_000
        values["auction"] = random.pick([row["auction"]!, row["auction"]!, 123, 10_001])
      }
      const assignments = Object.entries(values)
        .filter(([name]) => name === "extra" || random.below(2) === 0)
        .map(([name, value]) => `${name} = ${literal(value)}`)
      await this.#execute(`UPDATE ${table} SET ${assignments.join()} WHERE id = ${id}`)
    }
  }

  /** Deletes every seventh row, and rows behind the most selective views. */
  async delete(remainder: number): Promise<void> {
    for (const [table, selected] of Object.entries({
      bids: `SELECT max(id) FROM (${QUERIES["q7"]})`,
      auctions: `SELECT max(auction) FROM (${QUERIES["q3"]})`,
      people: `SELECT max(id) FROM (${QUERIES["q8"]})`,
      labels: `SELECT max(label_id) FROM (${QUERIES["q13"]})`,
    })) {
      const ids = this.#ids(`${table} WHERE id % 7 = ${remainder} OR id = (${selected})`)
      await this.#execute(`DELETE FROM ${table} WHERE id IN (${ids.join()})`)
    }
  }

  /** Also checks that every result has rows, and has changed since the last comparison. */
  async compare(step: string, reader: Client = this.#client): Promise<void> {
    await Promise.all(
      VIEWS.keys().map((name) =>
        reader.execute(`WAIT FOR VIEW nexmark.${name} USING TIMEOUT 3m`, [], { readTimeout: 0 }),
      ),
    )
    for (const [name, query] of Object.entries(QUERIES)) {
      const what = `${name} after ${step}`
      const expected = this.#sqlite.prepare(query).all() as Row[]
      expect.soft(expected, what).not.toEqual([])
      expect.soft(expected, what).not.toEqual(this.#previous.get(name))
      this.#previous.set(name, expected)
      const rows: Row[] = []
      for await (const row of await reader.execute(`SELECT * FROM nexmark.${name}`, [], { fetchSize: 100 }))
        rows.push(
          Object.fromEntries(
            Object.entries(row).map(([column, value]) => [column, value instanceof Object ? Number(value) : value]),
          ),
        )
      expectRows(what, rows, expected)
    }
  }

  #ids(from: string): number[] {
    return this.#sqlite
      .prepare(`SELECT id FROM ${from}`)
      .all()
      .map(({ id }) => Number(id))
  }

  async #execute(statement: string): Promise<void> {
    this.#sqlite.exec(statement)
    await this.#client.execute(statement)
  }
}

function literal(value: string | number): string {
  return typeof value === "string" ? `'${value}'` : String(value)
}
