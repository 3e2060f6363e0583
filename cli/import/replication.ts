// Fits a keyspace's replication to the target, which may have other data centres and fewer nodes than the source.
import { type TextMap, mapLiteral } from "./cql-text.ts"

/** The number of nodes in each data centre. */
export type DataCenters = ReadonlyMap<string, number>

const DEFAULT_FACTOR = 3

/**
 * Data centres that both clusters have keep their factors. If there are none, every data centre of the target gets the
 * source's highest factor. A factor never exceeds the number of nodes, since quorum writes could then be impossible.
 * `factor`, if given, replaces the source's factors.
 */
export function fitReplication(
  source: TextMap,
  dataCenters: DataCenters,
  factor: number | undefined,
): { readonly replication: TextMap; readonly note: string | null } {
  const { class: className = "", ...factors } = source
  const strategy = className.split(".").at(-1) as string
  // A transient factor, such as 3/1, counts as its total.
  const counts = Object.entries(factors).map(([name, text]) => [name, Number.parseInt(text)] as const)
  const highest = counts.reduce((max, [, count]) => (count > max ? count : max), 0) || DEFAULT_FACTOR
  const fitted = (count: number, nodes: number): string => String(Math.min(factor ?? count, nodes))
  let replication: TextMap
  if (strategy === "SimpleStrategy") {
    const nodes = [...dataCenters.values()].reduce((sum, count) => sum + count, 0)
    replication = { class: strategy, replication_factor: fitted(highest, nodes) }
  } else {
    const common = counts.filter(([name, count]) => dataCenters.has(name) && count > 0)
    const chosen = common.length > 0 ? common : [...dataCenters.keys()].map((name) => [name, highest] as const)
    const entries = chosen.map(([name, count]) => [name, fitted(count, dataCenters.get(name) as number)])
    replication = { class: "NetworkTopologyStrategy", ...Object.fromEntries(entries) }
  }
  const [before, after] = [mapLiteral({ class: strategy, ...factors }), mapLiteral(replication)]
  return { replication, note: before === after ? null : `replaced the replication ${before} with ${after}` }
}
