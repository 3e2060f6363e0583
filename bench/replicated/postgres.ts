// The shop's views on one PostgreSQL server, which generates rows with the same distribution.
import { PostgresServer } from "../../cluster-tests/postgresql/server.ts"
import { measured, schemaOf } from "../view-costs/peers.ts"
import { CATEGORIES, CUSTOMERS, MAX_AMOUNT, PRODUCTS, STATUSES, TABLES, VIEWS } from "./shop.ts"

/** Returns the CPU time of a REFRESH of each view. */
export function postgresRefreshSeconds(rows: number, views: readonly string[]): [view: string, seconds: number][] {
  const server = new PostgresServer()
  const below = (limit: number): string => `floor(random() * ${limit})`
  try {
    server.run(`${schemaOf({ tables: TABLES, references: [] })}
      INSERT INTO products SELECT id, 'product ' || id, 'category ' || id % ${CATEGORIES}
        FROM generate_series(0, ${PRODUCTS - 1}) id;
      INSERT INTO sales SELECT id, ${below(PRODUCTS)}, ${below(CUSTOMERS)}, 'status ' || ${below(STATUSES)},
        ${below(MAX_AMOUNT)}, id FROM generate_series(1, ${rows}) id;
      VACUUM ANALYZE;`)
    return Object.entries(VIEWS)
      .filter(([name]) => views.includes(name))
      .map(([name, { query }]) => {
        const create = `CREATE MATERIALIZED VIEW ${name} AS ${query};`
        return [name, measured(server, `REFRESH MATERIALIZED VIEW ${name};`, create).cpuUs / 1e6]
      })
  } finally {
    server.stop()
  }
}
