// A wholesaler whose orders have four lines each. For every order that is placed, an earlier one is shipped, and the
// oldest is archived with its lines. Every tenth also restocks an item. The size is the number of lines.
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { type Change, type Workload, insert, times } from "./workload.ts"

const ITEMS = 500
const BUYERS = 500
const LINES = 4
const CHANGES_PER_ORDER = 2 * (1 + LINES) + 1
const OPEN_LINES = "orders o JOIN lines l ON l.order_id = o.id"
const DELETE_LINE = "DELETE FROM lines WHERE order_id = ? AND line = ?"

export class OrderProcessing implements Workload {
  readonly tables = [
    "buyers (id int PRIMARY KEY, region text)",
    "items (id int PRIMARY KEY, brand text, stock int)",
    "orders (id int PRIMARY KEY, buyer int, state text)",
    "lines (order_id int, line int, item int, units int, cents int, PRIMARY KEY (order_id, line))",
  ]
  readonly references = ["orders (buyer)", "lines (item)"]
  readonly views = {
    unpaid: {
      query: `SELECT o.buyer, sum(l.units * l.cents) AS unpaid FROM ${OPEN_LINES} WHERE o.state = 'open' GROUP BY o.buyer`,
      probed: "WHERE buyer = 0",
    },
    shortages: {
      query: `SELECT i.id, i.stock, d.wanted FROM items i JOIN (SELECT l.item, sum(l.units) AS wanted FROM ${OPEN_LINES}
        WHERE o.state = 'open' GROUP BY l.item) d ON d.item = i.id WHERE d.wanted > i.stock`,
      probed: "WHERE id = 0",
    },
    regions: {
      query: `SELECT b.region, sum(l.units * l.cents) AS revenue FROM buyers b JOIN orders o ON o.buyer = b.id
        JOIN lines l ON l.order_id = o.id JOIN items i ON i.id = l.item WHERE i.brand = 'brand 0' GROUP BY b.region`,
      probed: "",
    },
  }
  readonly probe = [
    insert("lines", { order_id: -1, line: 0, item: 0, units: 1e7, cents: 1 }),
    { text: DELETE_LINE, values: [-1, 0] },
  ] as const
  readonly #random = new SimulatedRandom("orders")
  readonly #orders: number
  /** The newest third of the orders is open. */
  readonly #open: number
  #oldest = 0

  constructor(rows: number) {
    this.#orders = Math.ceil(rows / LINES)
    this.#open = Math.floor(this.#orders / 3)
  }

  initialRows(): Change[] {
    return [
      ...times(BUYERS, (id) => insert("buyers", { id, region: `region ${id % 10}` })),
      ...times(ITEMS, (id) => insert("items", { id, brand: `brand ${id % 5}`, stock: this.#stock() })),
      insert("orders", { id: -1, buyer: 0, state: "open" }),
      ...times(this.#orders, (id) => this.#order(id, id < this.#orders - this.#open ? "shipped" : "open")).flat(),
    ]
  }

  burst(count: number): Change[] {
    return times(Math.min(Math.ceil(count / CHANGES_PER_ORDER), this.#open), () => {
      const archived = this.#oldest++
      const placed = archived + this.#orders
      const restock = {
        text: "UPDATE items SET stock = ? WHERE id = ?",
        values: [this.#stock(), (archived / 10) % ITEMS],
      }
      return [
        ...this.#order(placed, "open"),
        { text: "UPDATE orders SET state = 'shipped' WHERE id = ?", values: [placed - this.#open] },
        ...times(LINES, (line) => ({ text: DELETE_LINE, values: [archived, line] })),
        { text: "DELETE FROM orders WHERE id = ?", values: [archived] },
        ...(archived % 10 === 0 ? [restock] : []),
      ]
    }).flat()
  }

  #order(id: number, state: string): Change[] {
    const random = this.#random
    const lineOf = (line: number): Change =>
      insert("lines", {
        order_id: id,
        line,
        item: random.below(ITEMS),
        units: 1 + random.below(9),
        cents: random.below(5000),
      })
    return [insert("orders", { id, buyer: random.below(BUYERS), state }), ...times(LINES, lineOf)]
  }

  /** Up to ten times the average demand, so that about a tenth of the items is short. */
  #stock(): number {
    return this.#random.below(1 + Math.ceil((50 * LINES * this.#open) / ITEMS))
  }
}
