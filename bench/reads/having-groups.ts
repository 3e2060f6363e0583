// Filters the 246 countries of the sample data (135,000 cities) by population, on three nodes at QUORUM.
import { deepStrictEqual } from "node:assert"
import { types } from "cassandra-driver"
import { type City, createAtlas, readCities } from "../../cli/local/atlas.ts"
import { loadCities } from "../../cli/local/load-cities.ts"
import type { ReadsWorkload } from "../reads-bench.ts"

export const workload: ReadsWorkload = {
  nodes: 3,
  runsOnCassandra: false,
  async run(bench) {
    const sample = readCities()
    const cities = Array.from({ length: bench.scaled(sample.length) }, (_, cityId) => ({
      ...(sample[cityId % sample.length] as City),
      cityId,
    }))
    await createAtlas(bench.client, 3)
    const { address: host, port } = bench.nodes[0]!
    await loadCities(
      () => ({ host, port, connectTimeoutMs: 30_000, requestTimeoutMs: 60_000 }),
      cities,
      () => {},
    )
    await bench.settle()
    const aggregates = "count(*) AS cities, sum(CAST(population AS bigint)) AS people"
    await bench.execute(
      `CREATE MATERIALIZED VIEW atlas.countries AS SELECT country, ${aggregates} FROM atlas.cities GROUP BY country`,
    )
    await bench.execute("WAIT FOR VIEW atlas.countries USING TIMEOUT 9m")
    await bench.settle()
    const threshold = bench.scaled(200_000_000)
    const having = () => bench.execute(`SELECT * FROM atlas.countries HAVING people > ${threshold}`)
    await bench.once("first HAVING query", having)
    // A read at QUORUM fills the caches of only two replicas.
    await bench.execute("SELECT * FROM atlas.countries", types.consistencies.all)
    await bench.repeated("HAVING query", having)
    await bench.repeated("sum over the table", () => bench.execute(`SELECT ${aggregates} FROM atlas.cities`))
    const totals = new Map<string, number>()
    for (const { country, population } of cities) totals.set(country, (totals.get(country) ?? 0) + population)
    deepStrictEqual(
      new Map((await having()).map(({ country, people }) => [country, Number(people)])),
      new Map([...totals].filter(([, people]) => people > threshold)),
    )
  },
}
