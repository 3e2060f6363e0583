// The views that operators.ts measures, with a write that changes each and a read that shows the change.
import { ABOVE_ALL, IDLE_CUSTOMER } from "./operator-tables.ts"

export interface OperatorView {
  /** The definition of the view `v`, or null for the tables alone. */
  readonly query: string | null
  /** An assignment to an order of customer 0. Writes alternate between it and `undo`. */
  readonly change: string
  /** An order's original amount is its `:id`. */
  readonly undo: string
  /** Returns few rows, which differ after either write to order 0. */
  readonly read: string
}

type Writes = Pick<OperatorView, "change" | "undo">

const AMOUNT: Writes = { change: `amount = ${ABOVE_ALL}`, undo: "amount = :id" }
const CUSTOMER: Writes = { change: `customer = ${IDLE_CUSTOMER}`, undo: "customer = 0" }
const ORDER = "SELECT * FROM v WHERE id = 0"
const GROUP = "SELECT * FROM v WHERE customer = 0 LIMIT 10"
const IDLE = `SELECT * FROM v WHERE id = ${IDLE_CUSTOMER}`
const BOTH = `SELECT * FROM v WHERE id IN (0, ${IDLE_CUSTOMER})`
/** Excluding nulls from a key saves a stage, whose cost `null-groups` shows. */
const ORDERS = "orders WHERE customer IS NOT NULL"
const RUNNING_TOTAL = "sum(amount) OVER (PARTITION BY customer ORDER BY id) AS total"

export const OPERATOR_VIEWS: Readonly<Record<string, OperatorView>> = {
  none: { query: null, read: "SELECT amount FROM orders WHERE id = 0", ...AMOUNT },
  filter: { query: "SELECT id, amount FROM orders WHERE amount > 10", read: ORDER, ...AMOUNT },
  aggregate: grouped("sum(amount) AS total, max(amount) AS largest"),
  "null-groups": {
    query: "SELECT coupon, sum(amount) AS total FROM orders GROUP BY coupon",
    read: "SELECT * FROM v",
    ...AMOUNT,
  },
  "distinct-sum": grouped("sum(DISTINCT amount) AS total"),
  percentile: grouped("percentile_cont(0.5) WITHIN GROUP (ORDER BY amount) AS median"),
  "array-agg": grouped("array_agg(amount) AS amounts"),
  join: {
    query: "SELECT o.customer, o.id, o.amount, c.name FROM orders o JOIN customers c ON c.id = o.customer",
    read: GROUP,
    ...AMOUNT,
  },
  "full-join": {
    query: "SELECT o.customer, o.id, o.amount, c.name FROM orders o FULL JOIN customers c ON c.id = o.customer",
    read: `${GROUP} ALLOW FILTERING`,
    ...AMOUNT,
  },
  exists: {
    query: "SELECT id, name FROM customers c WHERE EXISTS (SELECT 1 FROM orders o WHERE o.customer = c.id)",
    read: IDLE,
    ...CUSTOMER,
  },
  "not-in": {
    query: "SELECT id, name FROM customers WHERE id NOT IN (SELECT customer FROM orders)",
    read: `${IDLE} ALLOW FILTERING`,
    ...CUSTOMER,
  },
  "correlated-scalar": {
    query: "SELECT id, (SELECT sum(amount) FROM orders o WHERE o.customer = c.id) AS total FROM customers c",
    read: "SELECT * FROM v WHERE id = 0",
    ...AMOUNT,
  },
  "uncorrelated-scalar": {
    query: "SELECT id, amount FROM orders WHERE amount > (SELECT avg(amount) FROM orders)",
    read: `${ORDER} ALLOW FILTERING`,
    ...AMOUNT,
  },
  union: {
    query: "SELECT id FROM customers WHERE id >= 0 UNION SELECT customer FROM orders",
    read: BOTH,
    ...CUSTOMER,
  },
  "union-not-null": {
    query: `SELECT id FROM customers WHERE id >= 0 UNION SELECT customer FROM ${ORDERS}`,
    read: BOTH,
    ...CUSTOMER,
  },
  except: {
    query: "SELECT id FROM customers EXCEPT SELECT customer FROM orders",
    read: BOTH,
    ...CUSTOMER,
  },
  "top-n": {
    query: `SELECT customer, id, amount FROM ${ORDERS} AND amount IS NOT NULL
      QUALIFY row_number() OVER (PARTITION BY customer ORDER BY amount DESC) <= 10`,
    read: GROUP,
    ...AMOUNT,
  },
  "running-total": windowed(RUNNING_TOTAL),
  "running-total-end": {
    ...windowed(RUNNING_TOTAL),
    read: "SELECT * FROM v WHERE customer = 0 ORDER BY id DESC LIMIT 10",
  },
  "partition-share": windowed("100.0 * amount / sum(amount) OVER (PARTITION BY customer) AS percent"),
  "groups-over-lag": {
    query: `SELECT customer, sum(abs(step)) AS distance
      FROM (SELECT customer, amount - lag(amount) OVER (PARTITION BY customer ORDER BY id) AS step FROM ${ORDERS})
      GROUP BY customer`,
    read: GROUP,
    ...AMOUNT,
  },
  "rank-over-groups": {
    query: `SELECT customer, sum(amount) AS total, rank() OVER (ORDER BY sum(amount) DESC) AS place
      FROM ${ORDERS} GROUP BY customer`,
    read: "SELECT * FROM v LIMIT 10",
    ...AMOUNT,
  },
  "moving-window": {
    query: `SELECT customer, sum(amount) AS total FROM ${ORDERS} AND at > now() - interval '24 hours' GROUP BY customer`,
    read: GROUP,
    ...AMOUNT,
  },
  unnest: {
    query: "SELECT tag, id, amount FROM orders, UNNEST(tags) AS tag",
    read: "SELECT * FROM v WHERE tag = 'gift' LIMIT 10",
    ...AMOUNT,
  },
}

function grouped(aggregates: string): OperatorView {
  return { query: `SELECT customer, ${aggregates} FROM ${ORDERS} GROUP BY customer`, read: GROUP, ...AMOUNT }
}

function windowed(call: string): OperatorView {
  return { query: `SELECT customer, id, ${call} FROM ${ORDERS}`, read: GROUP, ...AMOUNT }
}
