// A column of the crossed test. A tool runs once, on the whole schema, and then each kind gets its own test.
import { beforeAll, describe, expect, test } from "vitest"
import type { CrossedCluster } from "./crossed-cluster.ts"
import { DAY, KINDS, type Kind } from "./kinds.ts"

export type Check = (kind: Kind) => void | Promise<void>

export interface Tool<Cluster = CrossedCluster> {
  readonly name: string
  /** The kinds that the tool is meant for. The default is all. */
  readonly kinds?: readonly Kind[]
  /** Must leave the cluster's schema and rows as they were. */
  run(cluster: Cluster): Promise<Check>
}

/** Matches the names of hidden tables, columns and functions, also in JSON. */
export const INTERNAL_NAME = /\$|\0|\\u0000/

const MIDNIGHT = new RegExp(`${DAY}[ T]?00:00:00(\\.0+)?(Z|\\+0000)?`)

export function cross<Cluster>(tools: readonly Tool<Cluster>[], cluster: () => Cluster): void {
  for (const tool of tools) {
    describe(tool.name, () => {
      let check: Check
      beforeAll(async () => void (check = await tool.run(cluster())))
      for (const kind of tool.kinds ?? KINDS) test(kind.name, () => check(kind))
    })
  }
}

/** `found` has the lines of CSV for each kind's name: a header, and the rows in any order. */
export function hasRows(found: Readonly<Record<string, readonly string[]>>): Check {
  return ({ name, csv }) => {
    const [header, ...rows] = found[name] ?? []
    expect([header, ...rows.map((row) => row.replace(MIDNIGHT, DAY)).sort()]).toEqual(csv)
  }
}

export function allOf(...checks: readonly Check[]): Check {
  return async (kind) => {
    for (const check of checks) await check(kind)
  }
}
