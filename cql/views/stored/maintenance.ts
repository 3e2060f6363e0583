// The view options that Cassandra lacks. `synchronous_updates`, `refresh`, `max_staleness` and `build` control when a
// view is updated, and `query_rewrite` controls whether it may serve queries on its base table. `aggregation`
// applies to the finished plan (cql/schema/view-aggregation.ts).
import type { TableDescriptor, ViewDescriptor, ViewMaintenance } from "../../../data/schema.ts"
import { maintenanceOf } from "../../../data/view-maintenance.ts"
import { ConfigurationError } from "../../errors.ts"
import type { FunctionContext } from "../../functions/context.ts"
import type { Property } from "../../language/ast-schema.ts"
import { durationMs } from "../../values/duration-text.ts"
import { Properties } from "../../catalog/properties.ts"
import { conditionColumn, wrappedColumnOf } from "../../../data/view-shape.ts"
import { featureWithParts } from "../../../data/view-parts.ts"

export const MAINTENANCE_OPTIONS: ReadonlySet<string> = new Set([
  "synchronous_updates",
  "refresh",
  "max_staleness",
  "build",
  "query_rewrite",
  "aggregation",
])
const UNITS = [
  ["d", 86_400],
  ["h", 3600],
  ["m", 60],
] as const

/**
 * Returns the statement without the maintenance options. Without `materialized_view_extensions_enabled`, they are left
 * in, so that they are rejected as unknown properties.
 */
export function withoutMaintenance<T extends { readonly properties: readonly Property[] }>(
  statement: T,
  functions: FunctionContext,
): T {
  if (functions.hasViewExtensions !== true) return statement
  return { ...statement, properties: statement.properties.filter(({ name }) => !MAINTENANCE_OPTIONS.has(name)) }
}

/** Returns the view with the maintenance options in `properties` applied. Throws ConfigurationError or SyntaxError. */
export function withMaintenance(
  table: TableDescriptor,
  properties: readonly Property[],
  nowMicros: number,
): TableDescriptor {
  const maintenanceProperties = properties.filter(({ name }) => MAINTENANCE_OPTIONS.has(name))
  const given = new Properties(maintenanceProperties, MAINTENANCE_OPTIONS)
  if (maintenanceProperties.every(({ name }) => name === "aggregation") || table.view === null) return table
  const before = maintenanceOf(table)
  const refresh = refreshOption(maintenanceProperties.find(({ name }) => name === "refresh")) ?? before.refresh
  const staleness = given.text("max_staleness")
  const keptStaleness = refresh === "immediate" ? 0 : before.maxStalenessSeconds
  const rewritesQueries = given.boolean("query_rewrite") ?? before.rewritesQueries
  if (rewritesQueries === true) checkRewritable(table)
  const maintenance: ViewMaintenance = {
    ...(rewritesQueries === true ? { rewritesQueries } : {}),
    refresh,
    isSynchronous: given.boolean("synchronous_updates") ?? before.isSynchronous,
    isDeferred: buildOption(given.text("build")) ?? before.isDeferred,
    maxStalenessSeconds: staleness === undefined ? keptStaleness : seconds("max_staleness", staleness, 0),
    sinceSeconds:
      (before.refresh === "immediate") !== (refresh === "immediate")
        ? Math.floor(nowMicros / 1e6)
        : before.sinceSeconds,
  }
  if (refresh !== "immediate" && maintenance.isSynchronous)
    throw new ConfigurationError("synchronous_updates needs refresh = 'immediate'")
  if (refresh === "immediate" && maintenance.maxStalenessSeconds > 0) {
    const instead = maintenance.isSynchronous ? ", instead of REFRESH ON COMMIT or synchronous_updates" : ""
    throw new ConfigurationError(`max_staleness needs refresh = 'on_demand' or refresh = {'every': ...}${instead}`)
  }
  return { ...table, view: { ...table.view, maintenance } }
}

/** Whether the options turn `synchronous_updates` on. Throws SyntaxError. */
export function asksForSynchrony(properties: readonly Property[]): boolean {
  const given = properties.find(({ name, value }) => name === "synchronous_updates" && value.kind === "text")
  return given !== undefined && new Properties([given], MAINTENANCE_OPTIONS).boolean(given.name) === true
}

/** Whether the options have the view refreshed on demand or on a schedule. */
export function asksForRefreshes(properties: readonly Property[]): boolean {
  return properties.some(
    ({ name, value }) => name === "refresh" && !(value.kind === "text" && value.text.toLowerCase() === "immediate"),
  )
}

/**
 * Rejects `query_rewrite` for a view with JOIN, HAVING, or computed keys or conditions, because no query on the base
 * table can be shown to ask for exactly its rows.
 */
function checkRewritable(table: TableDescriptor): void {
  const { join, groups, ranking, unnest, computed = [] } = table.view as ViewDescriptor
  if (table.view?.parts !== undefined)
    throw new ConfigurationError(
      `query_rewrite is not supported with ${featureWithParts(table.view)}: name the view in the query`,
    )
  if (unnest !== undefined)
    throw new ConfigurationError("query_rewrite is not supported with UNNEST or windows: name the view in the query")
  if (ranking !== undefined)
    throw new ConfigurationError(
      `query_rewrite is not supported for a ${ranking.limit === undefined ? "view with window functions" : "top-N view"}: name the view in the query`,
    )
  // An aggregate view without GROUP BY may have one computed column: its constant partition key.
  const computes =
    computed.filter((each) => wrappedColumnOf(each) === null).length > (groups?.isWhole === true ? 1 : 0) ||
    conditionColumn(table) !== null
  if (join === undefined && groups?.having === undefined && !computes) return
  throw new ConfigurationError(
    "query_rewrite is not supported with JOIN, HAVING, or computed keys or conditions: name the view in the query",
  )
}

/** Returns the options that differ from their defaults, as DESCRIBE prints them. */
export function maintenanceTexts(table: TableDescriptor): string[] {
  const { refresh, isSynchronous, isDeferred, maxStalenessSeconds, rewritesQueries } = maintenanceOf(table)
  const texts = table.unstored === undefined ? [] : ["aggregation = 'totals'"]
  if (isDeferred) texts.push("build = 'deferred'")
  if (maxStalenessSeconds > 0) texts.push(`max_staleness = '${secondsText(maxStalenessSeconds)}'`)
  if (rewritesQueries === true) texts.push("query_rewrite = true")
  if (refresh === "on_demand") texts.push("refresh = 'on_demand'")
  else if (refresh !== "immediate") texts.push(`refresh = {'every': '${secondsText(refresh.everySeconds)}'}`)
  if (isSynchronous) texts.push("synchronous_updates = true")
  return texts
}

/** Formats a number of seconds in the largest unit that divides it, such as `2h`. */
export function secondsText(total: number): string {
  const [unit, size] = UNITS.find(([, each]) => total % each === 0) ?? ["s", 1]
  return `${total / size}${unit}`
}

function refreshOption(property: Property | undefined): ViewMaintenance["refresh"] | undefined {
  if (property === undefined) return undefined
  const { value } = property
  const word = value.kind === "text" ? value.text.toLowerCase() : null
  if (word === "immediate" || word === "on_demand") return word
  const only = value.kind === "map" && value.entries.length === 1 ? value.entries[0] : undefined
  if (only?.key === "every") return { everySeconds: seconds("every", only.value, 1) }
  throw new ConfigurationError(
    "Invalid value for refresh: expected 'immediate', 'on_demand' or a schedule such as {'every': '1h'}",
  )
}

function buildOption(text: string | undefined): boolean | undefined {
  if (text === undefined) return undefined
  if (!/^(immediate|deferred)$/i.test(text))
    throw new ConfigurationError("Invalid value for build: expected 'immediate' or 'deferred'")
  return text.toLowerCase() === "deferred"
}

function seconds(name: string, text: string, min: number): number {
  const ms = durationMs(text)
  if (ms !== null && ms % 1000 === 0 && ms >= min * 1000) return ms / 1000
  throw new ConfigurationError(
    `Invalid value '${text}' for ${name}: expected whole seconds, at least ${min}, such as '30s', '1h' or '7d'`,
  )
}
