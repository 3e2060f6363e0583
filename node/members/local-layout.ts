// Data centres and racks of a local cluster. Nodes take turns: first among the data centres, then among the racks of theirs.
// The layout is kept with the cluster's data, so that nodes that are added or replaced after a later start stand where they belong.
import { existsSync, readFileSync, writeFileSync } from "node:fs"

export interface Layout {
  readonly dataCenters: number
  /** In each data centre. */
  readonly racks: number
}

/** What is given, else what was given before, else one of each. Throws an Error when a cluster that exists has another layout. */
export function settleLayout(directory: string, given: Partial<Layout>, isNew: boolean): Layout {
  const path = `${directory}/layout.json`
  const saved = existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as Layout) : { dataCenters: 1, racks: 1 }
  const { dataCenters = saved.dataCenters, racks = saved.racks } = given
  if (dataCenters === saved.dataCenters && racks === saved.racks) return saved
  if (!isNew)
    throw new Error(
      `${directory} has a cluster of --data-centers ${saved.dataCenters} --racks ${saved.racks}: nodes keep their places.`,
    )
  writeFileSync(path, JSON.stringify({ dataCenters, racks }))
  return { dataCenters, racks }
}

/** Of the command line of the node at `index`, from 0. */
export function placeWords({ dataCenters, racks }: Layout, index: number): string[] {
  return [
    ...(dataCenters === 1 ? [] : ["--data-center", `datacenter${(index % dataCenters) + 1}`]),
    ...(racks === 1 ? [] : ["--rack", `rack${(Math.floor(index / dataCenters) % racks) + 1}`]),
  ]
}
