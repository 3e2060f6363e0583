// The work that a stage does for a change, counted in rows.
import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"
import { seedBlock } from "../tiers/sample.ts"

const ORDERS = 6000

test.for(seedBlock(1, 2))(
  "a change that affects many rows writes each once, although it is awaited (seed %i)",
  async (seed) => {
    const session = await ViewSession.start(0, { seed })
    const { cluster } = session
    await session.run("CREATE TABLE k.products (id int PRIMARY KEY, price int)")
    await session.run("CREATE TABLE k.orders (product int, id int, PRIMARY KEY (product, id))")
    await session.run("INSERT INTO k.products (id, price) VALUES (0, 1)")
    for (let first = 0; first < ORDERS; first += 100) {
      const inserts = Array.from(
        { length: 100 },
        (_, at) => `INSERT INTO k.orders (product, id) VALUES (0, ${first + at});`,
      )
      await session.run(`BEGIN UNLOGGED BATCH ${inserts.join(" ")} APPLY BATCH`)
    }
    await session.run(`CREATE MATERIALIZED VIEW k.lines AS
    SELECT o.product, o.id, p.price FROM k.orders o JOIN k.products p ON o.product = p.id`)
    await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT sum(price) AS total FROM k.lines")
    await session.run("WAIT FOR VIEW k.v")
    await cluster.sleep(2000)
    let written = 0
    cluster.node(1).store.listen!(cluster.table("k", "v").view!.baseTable, {
      written: (write) => void (written += write.clusterings()!.length),
      anythingChanged: () => undefined,
    })
    await session.run("UPDATE k.products SET price = 2 WHERE id = 0")
    await session.run("WAIT FOR VIEW k.v")
    expect(await session.one("SELECT total FROM k.v")).toEqual({ total: 2 * ORDERS })
    await cluster.sleep(15_000)
    expect(written / ORDERS).toBeLessThan(1.1)
  },
)
