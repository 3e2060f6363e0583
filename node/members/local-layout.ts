// Assigns the nodes of a local cluster to data centres and racks, round-robin: first over the data centres, then over
// the racks of each. The layout is stored with the cluster's data (layout.json), so that nodes added or replaced after
// a restart are placed consistently. The clusters of `chaos`, `startCluster` and scenarios follow the same layout.
import { existsSync, readFileSync, writeFileSync } from "node:fs"
import type { NamedNode } from "../faults/node-names.ts"

/** Serialized as JSON; property names are part of the format. */
export interface Layout {
  readonly dataCenters: number
  /** The number of racks in each data centre. */
  readonly racks: number
  /** What precedes the number in the name of a data centre. Defaults to "datacenter". */
  readonly prefix?: string
}

/** Returns the layout with these counts, each of which defaults to 1. */
export function layoutOf({ dataCenters = 1, racks = 1 }: Partial<Layout> = {}): Layout {
  return { dataCenters, racks }
}

/**
 * Returns the layout to use, and saves it if it has changed. Each value defaults to the saved one, and then to 1.
 * Throws an Error if an existing cluster has a different layout.
 */
export function resolveLayout(directory: string, given: Partial<Layout>, isNew: boolean): Layout {
  const path = `${directory}/layout.json`
  const saved = existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as Layout) : layoutOf()
  const { dataCenters = saved.dataCenters, racks = saved.racks } = given
  if (dataCenters === saved.dataCenters && racks === saved.racks) return saved
  if (!isNew)
    throw new Error(
      `${directory} has a cluster of --data-centers ${saved.dataCenters} --racks ${saved.racks}: nodes cannot change their data centre or rack.`,
    )
  writeFileSync(path, JSON.stringify({ dataCenters, racks }))
  return { dataCenters, racks }
}

/** Returns the data centre and rack of the node at the zero-based `index`. */
export function placementOf(
  { dataCenters, racks, prefix = "datacenter" }: Layout,
  index: number,
): { dataCenter: string; rack: string } {
  return {
    dataCenter: `${prefix}${(index % dataCenters) + 1}`,
    rack: `rack${(Math.floor(index / dataCenters) % racks) + 1}`,
  }
}

/** Returns node1 and the following nodes of a cluster. */
export function namedNodes(layout: Layout, count: number): NamedNode[] {
  return Array.from({ length: count }, (_, index) => ({ name: `node${index + 1}`, ...placementOf(layout, index) }))
}

/** Returns the node's --data-center and --rack arguments. A name that the layout leaves open comes from its settings. */
export function placementArgs(layout: Layout, index: number): string[] {
  const { dataCenter, rack } = placementOf(layout, index)
  return [
    ...(layout.dataCenters === 1 && layout.prefix === undefined ? [] : ["--data-center", dataCenter]),
    ...(layout.racks === 1 ? [] : ["--rack", rack]),
  ]
}
