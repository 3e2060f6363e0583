// Prepared queries over views equal PostgreSQL's. Each view has the rows of a table, in some form and under some key.
// POSTGRESQL_QUERIES sets the number of queries, and POSTGRESQL_SEED the first seed.
import { afterAll, beforeAll, expect, test } from "vitest"
import { infinityOf } from "../../cql/functions/time/infinity.ts"
import { encodeConstant } from "../../cql/values/literals.ts"
import { parseExpression } from "../../cql/terms/expression-tree.ts"
import { typeName } from "../../data/types/type-name.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import { oneIn, pick } from "../../simulation/operator/draws.ts"
import { Session } from "../sql-views/harness/session.ts"
import { readBase } from "../sql-views/harness/sqlite.ts"
import { TABLES, columnsOf, createTable, namesOf } from "../sql-views/harness/tables.ts"
import { exampleWrites, randomWrite } from "../sql-views/harness/writes.ts"
import { CREATE_KEYSPACE } from "../view-compiler/sample-schema.ts"
import { expectResult, expectedResults, inCqlOrder, postgresType } from "./compare.ts"
import { randomLookup, randomRestriction } from "./random-lookups.ts"
import { randomQuery } from "./random-query.ts"
import { querySeeds } from "./seeds.ts"
import { PostgresServer } from "./server.ts"

const PER_SEED = 25
/** The constants that can be bound, each after the column and operator that give it a type. */
const CONSTANT =
  /(?<=(\w+\.\w+ (?:[-+*<>=]|<=|>=|<>|BETWEEN) |\w+\.\w+ IN \())(-?\d+(?![\d.:])|'\w*'(?![:']))|(?<=LIMIT )\d+(?=(?: OFFSET 1)?$)/g

let server
beforeAll(() => void (server = new PostgresServer()))
afterAll(() => server.stop())

function viewOf(table, random) {
  const { name, key, regulars } = table
  const [all, other] = [namesOf(columnsOf(inCqlOrder(table))), regulars[0].name]
  const select = `AS SELECT ${all} FROM ${name}`
  const grouped = `${select} GROUP BY ${namesOf(
    pick(random, [
      [...key, ...regulars],
      [...regulars, ...key],
    ]),
  )}`
  const forms = [
    select,
    `REFRESH ON DEMAND ${select}`,
    `${select} PRIMARY KEY (${namesOf(key.toReversed())})`,
    `${select} WHERE id < 2 UNION ALL SELECT ${all} FROM ${name} WHERE id >= 2`,
    `${select} QUALIFY row_number() OVER (PARTITION BY ${other} ORDER BY id DESC) <= 99`,
    `${select} LEFT JOIN (SELECT shop AS s, id AS i FROM orders WHERE id = 1) o ON s = id`,
    ...(name === "posts" ? [] : [grouped, grouped]),
  ]
  return `CREATE MATERIALIZED VIEW v_${name} ${pick(random, forms)} WITH semantics = 'sql'`
}

function encoded(constant, type) {
  if (constant === "null") return null
  return constant === "'infinity'" ? infinityOf(type, 1) : encodeConstant(parseExpression(constant), type)
}

/** An expression that occurs twice may have to match one in GROUP BY, which two markers would not. */
async function prepared(query, cluster, random) {
  const constants = []
  const marked = query.replaceAll(CONSTANT, (constant, before = "LIMIT ") => {
    if (query.split(before + constant).length > 2 || oneIn(random, 5)) return constant
    constants.push(before !== "LIMIT " && oneIn(random, 8) ? "null" : constant)
    return "§"
  })
  let views = 0
  const text = marked
    .replaceAll("§", "?")
    .replaceAll(
      /\b(orders|customers|products|posts)(?= t\d)/g,
      (name) => `ks.${views++ > 0 && oneIn(random, 4) ? "" : "v_"}${name}`,
    )
  const {
    prepared: { bindVariables },
  } = await cluster.wait(cluster.client(1).prepare(text)).catch((error) => expect.fail(`${text}: ${error}`))
  const values = bindVariables.map(({ type }, at) => encoded(constants[at], type))
  const casts = bindVariables.map(({ type }, at) => `(${constants[at]})::${postgresType(typeName(type))}`)
  return { text, values, plain: marked.replaceAll("§", () => casts.shift()) }
}

test.for(querySeeds("POSTGRESQL_QUERIES", PER_SEED, 80))(
  "prepared queries over views equal PostgreSQL's, seed %i",
  async (seed) => {
    const sizes = drawSizes(seed, seed % 2 === 0 ? "production" : "mixed")
    const nodes = seed % 4 === 0 ? 3 : 1
    const cluster = await SimulatedCluster.start({ seed, nodes, configure: () => ({ hasViewExtensions: true, sizes }) })
    const [{ clock }, random, session] = [
      cluster.simulation,
      cluster.simulation.random.child("queries"),
      new Session(cluster),
    ]
    const options = { nowMicros: clock.nowMicros(), tieMicros: 1000, ttlsSeconds: [1, 5400] }
    const writes = [...exampleWrites(seed), ...Array.from({ length: 30 }, () => randomWrite(random, TABLES, options))]
    await cluster.wait(session.run([CREATE_KEYSPACE, ...TABLES.map(inCqlOrder).map(createTable), ...writes]))
    await cluster.sleep(2000)
    await cluster.wait(session.run([...TABLES.map((table) => viewOf(table, random)), "WAIT FOR ALL VIEWS"]))
    const restrict = ({ columns, key }) =>
      columns
        .filter(({ type, sql }) => ["int", "text"].includes(type) && oneIn(random, key.includes(sql) ? 4 : 25))
        .map((column) => randomRestriction(random, column))
    const statements = []
    for (let at = 0; at < PER_SEED; at++) {
      const query = at % 3 === 0 ? randomLookup(random) : randomQuery(random, clock.nowMicros() / 1000, true, restrict)
      statements.push(await prepared(query, cluster, random))
    }
    const base = await cluster.wait(readBase(TABLES, (text) => session.rows(text)))
    const results = expectedResults(
      server,
      base,
      statements.map(({ plain }) => plain),
      clock.nowMicros() / 1000,
    )
    for (const [at, { text, values }] of statements.entries()) {
      const pageSize = 1 + random.below(3) + (results[at].rows.length >> 4)
      const compared = expectResult(session, text, results[at], { values, pageSize, isPrepared: true })
      expect.soft(await cluster.wait(compared.catch((error) => `${text}: ${error}`))).toBeUndefined()
    }
  },
)
