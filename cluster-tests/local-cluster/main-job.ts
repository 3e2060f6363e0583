// Defines the tests of the main use case. They load cities into three processes, killing one during the
// load, and then run random updates that change view keys, delete rows and set TTLs. Read at ALL, every
// view must equal its query over the base table.
import { readFileSync } from "node:fs"
import { type Client, types } from "cassandra-driver"
import { afterAll, beforeAll, expect, test } from "vitest"
import { type City, createAtlas, createViews } from "../../cli/local/atlas.ts"
import { loadCities } from "../../cli/local/load-cities.ts"
import { connectionOptions } from "../../cli/local/local-connection.ts"
import { runMainJob } from "../../cli/local/main-job.ts"
import { type TestCluster, startCluster } from "../processes/cluster.ts"
import { type ViewShape, checkViews, readAll } from "../processes/view-check.ts"

const SEED = Number(process.env["SEED"] ?? 1)
const CONCURRENCY = 128
const { quorum } = types.consistencies

const SHAPES: readonly ViewShape[] = [
  {
    name: "atlas.cities_by_country",
    column: "country",
    selected: ["name", "admin", "feature", "population", "latitude", "longitude"],
  },
  { name: "atlas.cities_by_population", column: "population", selected: ["name", "country"] },
]

interface MainJobSize {
  /** REQUIRES: all cities of Iceland, which the README's session reads. */
  readonly cities: readonly City[]
  readonly updates: number
  /** The number of nodes through which the views are read. Each read compares all replicas. */
  readonly readers: number
}

export function testMainJob({ cities, updates, readers }: MainJobSize): void {
  let cluster: TestCluster
  beforeAll(async () => {
    cluster = await startCluster({ nodes: 3 })
  })
  afterAll(() => cluster?.stop())

  test("loads all rows although one node is killed during the load", async () => {
    const client = await cluster.client(1)
    await createAtlas(client, 3)
    let killed: Promise<void> | null = null
    let restarted: Promise<void> | null = null
    const { address: host, nativePort: port } = cluster.local.node(3)
    // The node that is killed is also the load's first coordinator.
    await loadCities(
      () => ({ ...connectionOptions(cluster.local), ...(killed === null ? { host, port } : {}) }),
      cities,
      (done) => {
        if (done > 0.15 * cities.length) killed ??= cluster.kill(3)
        if (done > 0.6 * cities.length) restarted ??= (killed ?? Promise.resolve()).then(() => cluster.restart(3))
      },
    )
    expect(restarted).not.toBeNull()
    await restarted
    await Promise.all([cluster.seen(1, 3, true), cluster.seen(2, 3, true)])
    const third = await cluster.client(3)
    const found = await readAll(third, "SELECT id, name FROM atlas.cities", ["id"])
    expect(found.size).toBe(cities.length)
  })

  test("start does not wait for views that a stopped node holds up", async () => {
    await cluster.kill(3)
    await Promise.all([cluster.seen(1, 3, false), cluster.seen(2, 3, false)])
    const lines: string[] = []
    await runMainJob(cluster.local, (line) => lines.push(line))
    expect(lines.join("\n")).toMatch(/The views are incomplete.*\nConnect with cqlsh/)
    await cluster.restart(3)
    await Promise.all([cluster.seen(1, 3, true), cluster.seen(2, 3, true)])
  })

  test("the README's first session returns the results that it shows", async () => {
    const client = await cluster.client(1)
    await createViews(
      client,
      () => 3,
      () => undefined,
    )
    const session =
      /```sql\n([^`]+)```/.exec(readFileSync(new URL("../../README.md", import.meta.url), "utf8"))?.[1] ?? ""
    expect(session).toContain("CREATE MATERIALIZED VIEW")
    for (const step of session.split("cqlsh> ").slice(1)) {
      const [statement = "", result = ""] = step.split(";\n")
      const shown = result.trim().split("\n").slice(1)
      const { rows } = await client.execute(statement, [], { consistency: types.consistencies.all })
      expect((rows ?? []).map((row) => row.values().join("|"))).toEqual(shown.map((line) => line.replaceAll(" ", "")))
    }
  })

  test(`views equal the base after ${updates} random updates`, async () => {
    const clients = [await cluster.client(1), await cluster.client(2), await cluster.client(3)]
    await createViews(
      clients[0] as Client,
      () => 3,
      () => undefined,
    )
    // This first read makes the replicas cache partial aggregates, which the updates must then keep current.
    await wrongCountries(clients[0] as Client)
    await randomUpdates(clients, cities, updates)
    // A cell that expires between the two scans makes them differ, so the comparison is retried.
    for (const client of clients.slice(-readers)) {
      await cluster.until(
        "equal",
        () => checkViews(client, "atlas.cities", SHAPES),
        (texts) => texts.length === 0,
        60_000,
      )
    }
    await cluster.until(
      "summed",
      () => wrongCountries(clients[1] as Client),
      (texts) => texts.length === 0,
      60_000,
    )
  })
}

/** mulberry32: the same updates for the same seed. */
function generator(seed: number): (below: number) => number {
  let state = seed
  return (below) => {
    state = (state + 0x6d2b79f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return Math.floor((((mixed ^ (mixed >>> 14)) >>> 0) / 4294967296) * below)
  }
}

/** Returns the rows in which the view `countries` differs from the same aggregation over `cities_by_country`. */
async function wrongCountries(client: Client): Promise<string[]> {
  const lines = async (text: string): Promise<Set<string>> =>
    new Set(
      (await client.execute(text, [], { consistency: types.consistencies.all })).rows.map((row) => row.values().join()),
    )
  const counted = await lines(
    "SELECT country, count(*), sum(CAST(population AS bigint)) FROM atlas.cities_by_country GROUP BY country",
  )
  const shown = await lines("SELECT country, cities, people FROM atlas.countries")
  return [...counted, ...shown].filter((line) => counted.has(line) !== shown.has(line))
}

async function randomUpdates(clients: readonly Client[], cities: readonly City[], updates: number): Promise<void> {
  const below = generator(SEED)
  const countries = [...new Set(cities.map(({ country }) => country))]
  let left = updates
  async function worker(): Promise<void> {
    while (left-- > 0) {
      const client = clients[below(3)] as Client
      const id = (cities[below(cities.length)] as { cityId: number }).cityId
      const [text, values] = update(below, id, countries)
      await client.execute(text, values, { prepare: true, consistency: quorum })
    }
  }
  await Promise.all(Array.from({ length: CONCURRENCY }, worker))
}

function update(below: (bound: number) => number, id: number, countries: readonly string[]): [string, unknown[]] {
  const country = countries[below(countries.length)]
  switch (below(6)) {
    case 0:
      return ["UPDATE atlas.cities SET country = ? WHERE id = ?", [country, id]]
    case 1:
      return ["UPDATE atlas.cities SET population = ? WHERE id = ?", [below(1000), id]]
    case 2:
      return [
        "UPDATE atlas.cities SET country = ?, population = ?, name = 'moved' WHERE id = ?",
        [country, below(1000), id],
      ]
    case 3:
      return ["DELETE FROM atlas.cities WHERE id = ?", [id]]
    case 4:
      return ["UPDATE atlas.cities USING TTL 1 SET country = ? WHERE id = ?", [country, id]]
    default:
      return ["DELETE population FROM atlas.cities WHERE id = ?", [id]]
  }
}
