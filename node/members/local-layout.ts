// Assigns the nodes of a local cluster to data centres and racks, round-robin: first over the data centres, then over
// the racks of each. The layout is stored with the cluster's data (layout.json), so that nodes added or replaced after
// a restart are placed consistently.
import { existsSync, readFileSync, writeFileSync } from "node:fs"

/** Serialized as JSON; property names are part of the format. */
export interface Layout {
  readonly dataCenters: number
  /** The number of racks in each data centre. */
  readonly racks: number
}

/**
 * Returns the layout to use, and saves it if it has changed. Each value defaults to the saved one, and then to 1.
 * Throws an Error if an existing cluster has a different layout.
 */
export function resolveLayout(directory: string, given: Partial<Layout>, isNew: boolean): Layout {
  const path = `${directory}/layout.json`
  const saved = existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as Layout) : { dataCenters: 1, racks: 1 }
  const { dataCenters = saved.dataCenters, racks = saved.racks } = given
  if (dataCenters === saved.dataCenters && racks === saved.racks) return saved
  if (!isNew)
    throw new Error(
      `${directory} has a cluster of --data-centers ${saved.dataCenters} --racks ${saved.racks}: nodes cannot change their data centre or rack.`,
    )
  writeFileSync(path, JSON.stringify({ dataCenters, racks }))
  return { dataCenters, racks }
}

/** Returns the --data-center and --rack arguments for the node at the zero-based `index`. */
export function placementArgs({ dataCenters, racks }: Layout, index: number): string[] {
  return [
    ...(dataCenters === 1 ? [] : ["--data-center", `datacenter${(index % dataCenters) + 1}`]),
    ...(racks === 1 ? [] : ["--rack", `rack${(Math.floor(index / dataCenters) % racks) + 1}`]),
  ]
}
