// The statements of ../bulk.ts, which are valid in CQL and in SQL, and the answers that the model expects of them.
import { MAX_AMOUNT, VIEWS } from "../replicated/shop.ts"
import type { Rows } from "../view-costs/workload.ts"
import type { Sale } from "./sales.ts"

/** The queries come first, because the other steps flush the memtables. */
export const STEPS = [
  "count-one",
  "count",
  "sum",
  "filter",
  "totals",
  "top10",
  "entries",
  "view",
  "index",
  "repair",
  "reads",
] as const
export type Step = (typeof STEPS)[number]

export interface Query {
  readonly text: string
  expected(sales: readonly Sale[]): Rows
}

export interface Aggregate extends Query {
  readonly form: "totals" | "entries"
}

const SUMMED_STATUS = "status 1"
const LARGE_AMOUNT = MAX_AMOUNT - 10

const COUNT: Query = { text: "SELECT count(*) FROM sales", expected: (sales) => [[sales.length]] }

export const QUERIES: Readonly<Partial<Record<Step, Query>>> = {
  "count-one": COUNT,
  count: COUNT,
  sum: {
    text: `SELECT count(*), sum(amount), max(amount) FROM sales WHERE status = '${SUMMED_STATUS}'`,
    expected: (sales) => {
      const amounts = sales.filter(({ status }) => status === SUMMED_STATUS).map(({ amount }) => amount)
      // In CQL, the sum of an int column fails beyond 32 bits.
      return [[amounts.length, amounts.reduce((a, b) => (a + b) | 0), amounts.reduce((a, b) => Math.max(a, b))]]
    },
  },
  filter: {
    text: `SELECT id FROM sales WHERE amount > ${LARGE_AMOUNT}`,
    expected: (sales) => sales.filter(({ amount }) => amount > LARGE_AMOUNT).map(({ id }) => [id]),
  },
}

export const AGGREGATES: Readonly<Partial<Record<Step, Aggregate>>> = {
  totals: aggregateOf("status", "status", "totals"),
  top10: aggregateOf("top10", "customer", "totals"),
  entries: aggregateOf("status", "status", "entries"),
}

function aggregateOf(name: string, column: "status" | "customer", form: Aggregate["form"]): Aggregate {
  const view = VIEWS[name]!
  const expected = (sales: readonly Sale[]): Rows =>
    view.rowsOf(
      [...Map.groupBy(sales, (sale) => sale[column])].map(([key, group]) => [
        key,
        group.length,
        group.reduce((sum, { amount }) => sum + amount, 0),
      ]),
    )
  return { text: view.query, form, expected }
}
