// ALTER TYPE adds a field to a type in a clustering key. A value without the field equals one in which it is null, so a table
// that was altered must answer like one that always had the field, and so must their views.
import { expect, test } from "vitest"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { operate } from "../simulated/members.ts"
import { ViewSession } from "../simulated/view-session.ts"

const CITIES = ["Graz", "Oslo", "Rome"]
const ZIPS = [null, -1, 1]

const VIEWS = {
  by_n: "SELECT * FROM $t WHERE n IS NOT NULL AND id IS NOT NULL AND at IS NOT NULL PRIMARY KEY (n, at, id)",
  by_at: "SELECT * FROM $t WHERE id IS NOT NULL AND at IS NOT NULL PRIMARY KEY (at, id)",
  sums: "SELECT at, sum(n) AS total FROM $t GROUP BY at",
  inner_sums: "SELECT id, at, sum(n) AS total FROM $t GROUP BY id, at",
  totals: "SELECT at, sum(n) AS total FROM $t GROUP BY at WITH aggregation = 'totals'",
  kinds: "SELECT id, count(DISTINCT at) AS kinds FROM $t GROUP BY id",
  firsts: "SELECT id, at, row_number() OVER (PARTITION BY id ORDER BY at DESC) AS r FROM $t",
  pairs: "SELECT a.at, a.id, b.id AS other FROM $t a JOIN $t b ON a.at = b.at",
  staged: "SELECT total, count(*) AS n FROM (SELECT at, sum(n) AS total FROM $t GROUP BY at) s GROUP BY total",
}

function readsOf(keyspace: string): string[] {
  const places = CITIES.flatMap((city) => ZIPS.map((zip) => `{city: '${city}', zip: ${zip}}`))
  const keyed = places.flatMap((place) => [
    `t WHERE id = 0 AND at = ${place}`,
    `t WHERE id = 1 AND at > ${place} ORDER BY at DESC`,
    `t WHERE at = ${place}`,
    ...["by_at", "sums", "totals", "pairs"].map((view) => `${view} WHERE at = ${place}`),
    `inner_sums WHERE id = 0 AND at = ${place}`,
  ])
  return ["t", ...Object.keys(VIEWS), ...keyed].map((rest) => `SELECT JSON * FROM ${keyspace}.${rest}`)
}

test("old and new values of a clustering column are one key", async () => {
  const session = await ViewSession.start(0)
  const random = new SimulatedRandom(1)
  const both = async (text: string): Promise<void> => {
    for (const keyspace of ["k", "twin"]) await session.run(text.replaceAll("$", `${keyspace}.`))
  }
  const write = async (count: number, zips: readonly (number | null)[]): Promise<void> => {
    for (let step = 0; step < count; step++) {
      const zip = zips[random.below(zips.length)]
      const [id, at] = [
        random.below(2),
        `{city: '${CITIES[random.below(CITIES.length)]}'${zip === null ? "" : `, zip: ${zip}`}}`,
      ]
      const kind = random.below(12)
      if (kind === 0) await both(`DELETE FROM $t WHERE id = ${id} AND at = ${at}`)
      else if (kind === 1) await both(`DELETE FROM $t WHERE id = ${id} AND at > ${at} AND at < {city: 'Rome'}`)
      else await both(`INSERT INTO $t (id, at, n) VALUES (${id}, ${at}, ${random.below(3)})`)
      if (random.below(4) === 0) await operate(session.cluster, 1 + random.below(3), "flush")
    }
  }
  const answersOf = async (keyspace: string): Promise<string[][]> => {
    const answers: string[][] = []
    for (const text of readsOf(keyspace)) answers.push((await session.rows(text)).map((row) => String(row["[json]"])))
    return answers
  }
  const wait = async (): Promise<void> => {
    for (const name of Object.keys(VIEWS)) await both(`WAIT FOR VIEW $${name}`)
  }
  const compare = async (): Promise<void> => {
    await wait()
    const [altered, twin] = [await answersOf("k"), await answersOf("twin")]
    for (const [at, text] of readsOf("k").entries()) expect(altered[at], text).toEqual(twin[at])
  }
  await session.run("DROP TABLE k.t")
  await session.run("CREATE KEYSPACE twin WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await session.run("CREATE TYPE k.place (city text)")
  await session.run("CREATE TYPE twin.place (city text, zip int)")
  await both("CREATE TABLE $t (id int, at frozen<place>, n int, PRIMARY KEY (id, at))")
  await both("CREATE INDEX ON $t (at)")
  for (const [name, query] of Object.entries(VIEWS)) await both(`CREATE MATERIALIZED VIEW $${name} AS ${query}`)
  await write(20, [null])
  // These reads fill the caches, which must not keep the old comparator.
  await wait()
  for (const name of ["t", ...Object.keys(VIEWS)]) await session.run(`SELECT * FROM k.${name}`)
  await session.run("ALTER TYPE k.place ADD zip int")
  await compare()
  await write(60, ZIPS)
  await compare()
  for (const node of [1, 2, 3]) await operate(session.cluster, node, "compact", { keyspace: "k" })
  await write(10, ZIPS)
  for (const node of [1, 2, 3]) {
    session.cluster.kill(node)
    await session.cluster.wait(session.cluster.startNode(node))
    await session.cluster.sleep(5000)
  }
  await compare()
})

test("an old value differs from one whose added field is an empty text", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("CREATE TYPE k.place (city text)")
  await session.run("CREATE TABLE k.u (id int, at frozen<place>, d int, PRIMARY KEY (id, at, d))")
  await session.run("INSERT INTO k.u (id, at, d) VALUES (1, {city: 'Oslo'}, 2)")
  await operate(session.cluster, 1, "flush")
  await expect(session.run("ALTER TYPE k.place ADD stay duration")).rejects.toThrow("duration type is not supported")
  await session.run("ALTER TYPE k.place ADD note text")
  await session.run("INSERT INTO k.u (id, at, d) VALUES (1, {city: 'Oslo', note: ''}, 1)")
  const read = (order: string) => session.rows(`SELECT d FROM k.u WHERE id = 1 ORDER BY at ${order}`)
  expect(await read("ASC")).toEqual([{ d: 2 }, { d: 1 }])
  await session.run("DELETE FROM k.u WHERE id = 1 AND at = {city: 'Oslo'} AND d = 2")
  for (const order of ["ASC", "DESC"]) expect(await read(order)).toEqual([{ d: 1 }])
})
