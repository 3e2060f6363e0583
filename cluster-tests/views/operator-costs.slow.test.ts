// Counts the rows that a node reads from storage for one write and for one read of a view, at two sizes of its table. The
// views' results keep their size, so a count that grows with the table is a cost cliff. The history grows too: most rows
// that enter a view leave it again.
import { expect, test } from "vitest"
import { DEFAULT_AGGREGATE_SIZES } from "../../coordinator/views/aggregates/spans.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import type { SimulatedClient } from "../../simulation/cluster/simulated-client.ts"
import { ViewSession, valuesOf } from "../simulated/view-session.ts"
import { everyNth } from "../tiers/sample.ts"

const SIZES = [200, 1600] as const
/** Spans end at random rows, so counts vary a little. A rescan of one of the four shops adds 350 rows. */
const MAX_GROWTH_ROWS = 100
/** One sale in this many brings rows that are deleted again. */
const PASSING_EVERY = 4

const TABLES = [
  "sales (id int PRIMARY KEY, shop int, amount int, stars int, tags set<int>)",
  "shops (id int PRIMARY KEY, city int, name text)",
  "cities (id int PRIMARY KEY, name text)",
  "costs (shop int, sale int, cost int, PRIMARY KEY (shop, sale))",
]
const SHOPS = "sales s JOIN shops h ON s.shop = h.id"
const PROFIT = "SELECT h.name, sum(s.amount - c.cost) AS profit FROM"
const ON_COSTS = "s.shop = h.id AND c.shop = s.shop AND c.sale = s.id"

interface Case {
  readonly query: string
  /** Defaults to an update of one sale. `$` stands for a new number. */
  readonly write?: string
  /** The clause of the read. */
  readonly where?: string
  /** The cost that EXPLAIN has to admit, in these words. */
  readonly grows?: { readonly in: "write" | "read"; readonly explained: string }
}

const CASES: Readonly<Record<string, string | Case>> = {
  project: "SELECT shop, id, amount * 2 AS twice FROM sales PRIMARY KEY (shop, id)",
  filter: "SELECT id, amount FROM sales WHERE amount < 5",
  "is null": "SELECT id, amount FROM sales WHERE stars IS NULL",
  "a null key": { query: "SELECT stars, id, amount FROM sales PRIMARY KEY (stars, id)", where: "WHERE stars IS NULL" },
  unnest: "SELECT tag, id, amount FROM sales, UNNEST(tags) AS tag",
  "union all": "SELECT id, amount FROM sales UNION ALL SELECT id, city FROM shops",
  total: "SELECT count(*) AS n, sum(amount) AS total FROM sales",
  groups: "SELECT shop, count(*) AS n, avg(amount) AS mean, max(amount) AS most FROM sales GROUP BY shop",
  distinct: "SELECT DISTINCT shop FROM sales",
  "distinct count": "SELECT shop, count(DISTINCT amount) AS n FROM sales GROUP BY shop",
  median: "SELECT shop, percentile_disc(0.5) WITHIN GROUP (ORDER BY amount) AS median FROM sales GROUP BY shop",
  rollup: "SELECT shop, stars, sum(amount) AS total FROM sales GROUP BY ROLLUP (shop, stars)",
  "top rows": "SELECT id, amount FROM sales ORDER BY amount DESC LIMIT 3",
  "latest row": "SELECT DISTINCT ON (shop) shop, id FROM sales ORDER BY shop, amount DESC",
  "top groups": "SELECT shop, sum(amount) AS total FROM sales GROUP BY shop ORDER BY total DESC LIMIT 2",
  window: "SELECT id, lag(amount) OVER (PARTITION BY shop ORDER BY id) AS previous FROM sales",
  join: { query: `SELECT s.id, h.name FROM ${SHOPS}`, write: "UPDATE shops SET name = '$' WHERE id = 1" },
  "groups by the join key": `SELECT h.id, h.name, sum(s.amount) AS total FROM ${SHOPS} GROUP BY h.id, h.name`,
  "groups within the join key": `SELECT h.id, s.stars, sum(s.amount) AS total FROM ${SHOPS} WHERE s.stars >= 0 GROUP BY 1, 2`,
  "groups of a left join":
    "SELECT h.id, sum(s.amount) AS total FROM shops h LEFT JOIN sales s ON s.shop = h.id GROUP BY h.id",
  "null groups within the join key":
    "SELECT h.id, s.stars, count(*) AS n FROM shops h JOIN sales s ON s.shop = h.id GROUP BY 1, 2",
  "groups of a union": {
    query:
      "SELECT shop, count(*) AS n FROM (SELECT shop FROM costs UNION ALL SELECT id FROM shops) u WHERE shop >= 0 GROUP BY shop",
    grows: { in: "read", explained: "a read scans all rows of the group" },
  },
  "groups of a join": `SELECT h.city, sum(s.amount) AS total FROM ${SHOPS} GROUP BY h.city`,
  "lookups that FROM names first":
    "SELECT y.name, max(s.amount + h.city) AS most FROM cities y, shops h, sales s WHERE y.id = h.city AND h.id = s.shop GROUP BY y.name",
  "a declared key over lookups":
    "SELECT s.id, s.amount, s.shop, h.city, y.name FROM cities y, shops h, sales s WHERE y.id = h.city AND h.id = s.shop PRIMARY KEY (id, shop, city)",
  "a finer join key": {
    query: `${PROFIT} sales s, shops h, costs c WHERE ${ON_COSTS} GROUP BY h.name`,
    write: "UPDATE costs SET cost = $ WHERE shop = 1 AND sale = 1",
  },
  "a join key inside OR":
    "SELECT count(*) AS n FROM shops h, sales s WHERE h.id = s.shop AND s.amount > 9 OR s.shop = h.id AND h.city = 0",
  "anti join": "SELECT h.id FROM shops h LEFT JOIN sales s ON s.shop = h.id WHERE s.id IS NULL",
  "not exists":
    "SELECT s.id, s.amount FROM sales s WHERE NOT EXISTS (SELECT 1 FROM costs c WHERE c.sale = s.id AND c.sale > 2)",
  exists: "SELECT h.id FROM shops h WHERE EXISTS (SELECT 1 FROM sales s WHERE s.shop = h.id AND s.amount > 0)",
  "equal to a total": "SELECT id, amount FROM sales WHERE amount = (SELECT max(amount) FROM sales)",
  "few values above a total": "SELECT count(*) AS n FROM sales WHERE stars > (SELECT avg(amount) FROM sales)",
  "many values above a total": {
    query: "SELECT count(*) AS n FROM sales WHERE amount > (SELECT avg(amount) FROM sales)",
    grows: { in: "write", explained: "a change of a later table rereads all of it" },
  },
  "an aggregate of two tables": {
    query: `SELECT h.id, sum(s.amount * h.city) AS total FROM ${SHOPS} GROUP BY h.id`,
    grows: { in: "read", explained: "a read scans all rows of the group" },
  },
  except: "SELECT id FROM shops EXCEPT SELECT shop FROM sales",
}

test.for(everyNth(Object.keys(CASES), 3))("the rows read for a write and for a read: %s", async (name) => {
  const given = CASES[name]!
  const {
    query,
    write = "UPDATE sales SET amount = $ WHERE id = 1",
    where = "",
    grows,
  }: Case = typeof given === "string" ? { query: given } : given
  const shop = await Shop.start()
  const create = `CREATE MATERIALIZED VIEW v AS ${query}`
  const plan = JSON.stringify(await shop.run(`EXPLAIN ${create}`))
  await shop.run(create)
  const costs: Record<"write" | "read", number>[] = []
  for (const size of SIZES) {
    await shop.growTo(size)
    const round = async (value: number): Promise<(typeof costs)[number]> => ({
      write: await shop.rowsReadBy(write.replace("$", `${value}`), "WAIT FOR VIEW v"),
      read: await shop.rowsReadBy(`SELECT * FROM v ${where} LIMIT 20`),
    })
    // The first rounds fill the caches.
    for (const value of [2, 3]) await round(value)
    costs.push(await round(4))
  }
  const growing = (["write", "read"] as const).filter((step) => costs[1]![step] > costs[0]![step] + MAX_GROWTH_ROWS)
  expect(growing, JSON.stringify(costs)).toEqual(grows === undefined ? [] : [grows.in])
  if (grows !== undefined) expect(plan).toContain(grows.explained)
})

class Shop {
  readonly #session: ViewSession
  readonly #client: SimulatedClient
  #sales = 0

  static async start(): Promise<Shop> {
    // Small spans give these groups as many levels as large ones have.
    const configure = () => ({ tuning: { aggregateSizes: { ...DEFAULT_AGGREGATE_SIZES, leafBits: 3, fanoutBits: 3 } } })
    const sizes = { ...DEFAULT_SIZES, joinCommandRows: 50 }
    const shop = new Shop(await ViewSession.start(0, { nodes: 1, sizes, configure }, 1))
    await shop.run("USE k")
    for (const table of TABLES) await shop.run(`CREATE TABLE ${table}`)
    for (let id = 0; id < 6; id++) {
      await shop.run(`INSERT INTO shops (id, city, name) VALUES (${id}, ${id % 2}, '${id}')`)
      await shop.run(`INSERT INTO cities (id, name) VALUES (${id}, '${id}')`)
    }
    return shop
  }

  private constructor(session: ViewSession) {
    this.#session = session
    this.#client = session.cluster.client(1)
  }

  async run(text: string): Promise<unknown> {
    return valuesOf(await this.#session.cluster.wait(this.#client.query(text)))
  }

  /**
   * A sale arrives without its amount, stars and cost, so it passes through the views that select by those. Some bring
   * rows with negative ids, which are then deleted.
   */
  async growTo(size: number): Promise<void> {
    const sale = "INSERT INTO sales (id, shop, amount, stars, tags) VALUES"
    const cost = "INSERT INTO costs (shop, sale, cost) VALUES"
    await this.#forNewSales(size, (id) => [
      `${sale} (${id}, ${id % 4}, 0, null, {${id % 2}})`,
      ...(id % PASSING_EVERY === 0
        ? [
            `${sale} (${~id}, ${id % 8 === 0 ? 1 : ~id}, ${id + size}, 0, {${~id}})`,
            `${cost} (${~id}, ${~id}, 0)`,
            `INSERT INTO shops (id, city, name) VALUES (${~id}, ${id % 2}, '${~id}')`,
          ]
        : []),
    ])
    await this.#forNewSales(size, (id) => [
      `UPDATE sales SET amount = ${id}, stars = ${id % 3} WHERE id = ${id}`,
      `${cost} (${id % 4}, ${id}, 0)`,
      ...(id % PASSING_EVERY === 0
        ? ["sales WHERE id", "costs WHERE shop", "shops WHERE id"].map((rows) => `DELETE FROM ${rows} = ${~id}`)
        : []),
    ])
    this.#sales = size
  }

  async #forNewSales(size: number, statementsOf: (id: number) => string[]): Promise<void> {
    for (let first = this.#sales; first < size; first += 50) {
      const statements = Array.from({ length: 50 }, (_, at) => statementsOf(first + at)).flat()
      await this.run(`BEGIN UNLOGGED BATCH ${statements.join("; ")} APPLY BATCH`)
    }
    await this.run("WAIT FOR VIEW v")
  }

  /** Includes dead rows, and the work that stages do after the statements. */
  async rowsReadBy(...statements: string[]): Promise<number> {
    const { cluster } = this.#session
    const { store } = cluster.node(1)
    const before = store.rowsMerged()
    for (const statement of statements) await this.run(statement)
    await cluster.sleep(500)
    return store.rowsMerged() - before
  }
}
