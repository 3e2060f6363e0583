// The view options that Cassandra lacks. `synchronous_updates`, `refresh`, `max_staleness` and `build` control when a
// view is updated, `query_rewrite` whether it may serve queries on its base table, and `security` who may read it.
// `aggregation` and `fills` apply to the finished plan (cql/schema/view-aggregation.ts, cql/fills).
import type { ViewFills } from "../../../data/schema/fill-descriptors.ts"
import type { TableDescriptor, ViewMaintenance } from "../../../data/schema/schema.ts"
import { maintenanceOf } from "../../../data/views/view-maintenance.ts"
import { ConfigurationError } from "../../errors.ts"
import type { FunctionContext } from "../../functions/context.ts"
import type { Property } from "../../language/ast-schema.ts"
import { Properties } from "../../catalog/properties.ts"
import { refreshOption, scheduleEntries, secondsOption, secondsText } from "./refresh-option.ts"

export const MAINTENANCE_OPTIONS: ReadonlySet<string> = new Set([
  "synchronous_updates",
  "refresh",
  "max_staleness",
  "build",
  "query_rewrite",
  "aggregation",
  "security",
  "fills",
])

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
  if (maintenanceProperties.every(({ name }) => name === "aggregation" || name === "fills") || table.view === null)
    return table
  const before = maintenanceOf(table)
  const refresh =
    refreshOption(
      maintenanceProperties.find(({ name }) => name === "refresh"),
      nowMicros,
    ) ?? before.refresh
  const staleness = given.text("max_staleness")
  const keptStaleness = refresh === "immediate" ? 0 : before.maxStalenessSeconds
  const rewritesQueries = given.boolean("query_rewrite") ?? before.rewritesQueries
  const isSynchronous = given.boolean("synchronous_updates") ?? before.isSynchronous
  const isDefiner = choosesSecond(given, "security", "invoker", "definer") ?? before.isDefiner
  const maintenance: ViewMaintenance = {
    ...(isDefiner === true ? { isDefiner } : {}),
    ...(rewritesQueries === true ? { rewritesQueries } : {}),
    refresh,
    isSynchronous,
    isDeferred: choosesSecond(given, "build", "immediate", "deferred") ?? before.isDeferred,
    maxStalenessSeconds: staleness === undefined ? keptStaleness : secondsOption("max_staleness", staleness, 0),
    sinceSeconds:
      (before.refresh === "immediate") !== (refresh === "immediate")
        ? Math.floor(nowMicros / 1e6)
        : before.sinceSeconds + Number(before.isSynchronous && !isSynchronous),
    ...(rewritesQueries === true && before.rewriteOrder !== undefined && { rewriteOrder: before.rewriteOrder }),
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

export function asksForTotals(properties: readonly Property[]): boolean {
  return properties.some(
    ({ name, value }) => name === "aggregation" && value.kind === "text" && /^totals$/i.test(value.text),
  )
}

/** Whether the options have the view refreshed on demand or on a schedule. */
export function asksForRefreshes(properties: readonly Property[]): boolean {
  return properties.some(
    ({ name, value }) => name === "refresh" && !(value.kind === "text" && value.text.toLowerCase() === "immediate"),
  )
}

/** Returns the options that differ from their defaults, as DESCRIBE prints them. */
export function maintenanceTexts(table: TableDescriptor): string[] {
  const { refresh, isSynchronous, isDeferred, maxStalenessSeconds, rewritesQueries, isDefiner } = maintenanceOf(table)
  const texts = table.unstored === undefined ? [] : ["aggregation = 'totals'"]
  const { fills } = table.view ?? {}
  // Without the option, the view might be created again without entries, which other views could not select from.
  if (fills !== undefined && table.readsTable === undefined) texts.push("aggregation = 'entries'")
  if (isDeferred) texts.push("build = 'deferred'")
  if (fills !== undefined) texts.push(fillsText(fills))
  if (maxStalenessSeconds > 0) texts.push(`max_staleness = '${secondsText(maxStalenessSeconds)}'`)
  if (rewritesQueries === true) texts.push("query_rewrite = true")
  if (refresh === "on_demand") texts.push("refresh = 'on_demand'")
  else if (refresh !== "immediate") {
    const entries = scheduleEntries(refresh).map(([key, value]) => `'${key}': '${value}'`)
    texts.push(`refresh = {${entries.join(", ")}}`)
  }
  if (isDefiner === true) texts.push("security = 'definer'")
  if (isSynchronous) texts.push("synchronous_updates = true")
  return texts
}

export function fillsText({ table, afterSeconds, untilSeconds }: ViewFills): string {
  const after = afterSeconds === undefined ? "" : `, 'after': '${secondsText(afterSeconds)}'`
  return `fills = {'table': '${table}'${after}, 'until': '${secondsText(untilSeconds)}'}`
}

function choosesSecond(given: Properties, name: string, first: string, second: string): boolean | undefined {
  const word = given.text(name)?.toLowerCase()
  if (word === undefined) return undefined
  if (word !== first && word !== second)
    throw new ConfigurationError(`Invalid value for ${name}: expected '${first}' or '${second}'`)
  return word === second
}
