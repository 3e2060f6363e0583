// The steps of ../bulk.ts on one PostgreSQL server, which generates rows with the same distribution. It has no TTLs,
// and stores the collection as an array.
import { PostgresServer } from "../../cluster-tests/postgresql/server.ts"
import { CUSTOMERS, MAX_AMOUNT, PRODUCTS, STATUSES } from "../replicated/shop.ts"
import { measured } from "../view-costs/peers.ts"
import { times } from "../view-costs/workload.ts"
import { type Shape, TAGS, TAGS_PER_ROW, columnsOf } from "./shapes.ts"
import { AGGREGATES, QUERIES, type Step } from "./steps.ts"

/** Aggregates stay in memory, and one process does all the work. */
const SETTINGS = "SET work_mem = '64MB'; SET max_parallel_maintenance_workers = 0;"

/** Returns the CPU time of each step that PostgreSQL has an equivalent of. */
export function postgresCpuUs(shape: Shape, rows: number, steps: readonly Step[]): Map<string, number> {
  const server = new PostgresServer()
  const cost = (script: string): number => measured(server, script, SETTINGS).cpuUs
  const costs = new Map<string, number>()
  try {
    server.run(`CREATE TABLE sales ${columnsOf(shape, "text[]")};
      INSERT INTO sales SELECT ${valuesOf(shape).join(", ")} FROM generate_series(0, ${rows - 1}) id;
      VACUUM ANALYZE;`)
    for (const step of steps) {
      const [query, aggregate] = [QUERIES[step], AGGREGATES[step]]
      if (query !== undefined) costs.set(step, Math.min(cost(`${query.text};`), cost(`${query.text};`)))
      else if (aggregate !== undefined) costs.set(step, cost(`CREATE MATERIALIZED VIEW ${step} AS ${aggregate.text};`))
      else if (step === "index") costs.set(step, cost("CREATE INDEX ON sales (customer);"))
      else if (step === "view") {
        const index = `CREATE UNIQUE INDEX ON v (customer, ${shape.key.join(", ")});`
        costs.set(step, cost(`CREATE MATERIALIZED VIEW v AS SELECT * FROM sales; ${index}`))
      }
    }
    return costs
  } finally {
    server.stop()
  }
}

function valuesOf({ key, partitionRows, hasTags }: Shape): string[] {
  const below = (limit: number): string => `floor(random() * ${limit})`
  const tags = times(TAGS_PER_ROW, (at) => `'tag ' || (id + ${at}) % ${TAGS}`)
  return [
    ...(key.length === 1 ? ["id"] : [`id / ${partitionRows}`, "id"]),
    below(PRODUCTS),
    below(CUSTOMERS),
    `'status ' || ${below(STATUSES)}`,
    below(MAX_AMOUNT),
    "id",
    ...(hasTags ? [`ARRAY[${tags.join(", ")}]`] : []),
  ]
}
