import { test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { CREATE_KEYSPACE } from "../view-compiler/sample-schema.ts"
import { sameView } from "./harness/feature.ts"
import { runLifecycle } from "./harness/lifecycle.ts"
import { expectRows } from "./harness/rows.ts"
import { Session } from "./harness/session.ts"
import { Sqlite, readBase } from "./harness/sqlite.ts"
import { CUSTOMERS, ORDERS, PRODUCTS, createTable } from "./harness/tables.ts"
import { exampleWrites } from "./harness/writes.ts"
import { drawQuery } from "./subquery-cases.ts"
import { seedBlock } from "../tiers/sample.ts"

const TABLES = [ORDERS, CUSTOMERS, PRODUCTS]
const NULLS = [
  "UPDATE customers SET rate = null, country = null WHERE id = 1",
  "UPDATE products SET stock = null, category = null WHERE id = 2",
  "UPDATE orders SET quantity = null, status = null, customer = 2 WHERE shop = 1 AND id = 6",
]
const STEPS = [[], NULLS, exampleWrites(1, TABLES), ["DELETE FROM orders WHERE shop IN (0, 1, 2)"]]

async function compare(session: Session): Promise<void> {
  const { cql, sql } = drawQuery(session.cluster.simulation.random.child("query"))
  await session.run([CREATE_KEYSPACE, ...TABLES.map(createTable), ...exampleWrites(0, TABLES)])
  await session.send(`CREATE MATERIALIZED VIEW v AS ${cql}`)
  for (const writes of STEPS) {
    await session.run([...writes, "WAIT FOR VIEW v"])
    using sqlite = new Sqlite(await readBase(TABLES, (text) => session.rows(text)), [])
    const expected = sqlite.rows(sql)
    expectRows(cql, await session.rows("SELECT * FROM v"), expected)
  }
}

test.for(seedBlock(6, 40, 0))("a view agrees with SQLite, seed %i", async (seed) => {
  const cluster = await SimulatedCluster.start({ seed, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  await cluster.wait(compare(new Session(cluster)))
})

test("views with subqueries and set operators work from CREATE to DROP", () => {
  const examples = [
    sameView("counted", "SELECT id, (SELECT count(*) FROM products p WHERE p.id = c.id) AS n FROM customers c"),
    sameView("found", "SELECT id FROM customers WHERE id IN (SELECT id FROM products WHERE stock > -9)"),
    sameView("ids", "SELECT id FROM customers UNION SELECT id FROM products"),
  ]
  return runLifecycle({ name: "subqueries", examples, draw: () => examples })
})
