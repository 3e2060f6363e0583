// What a source of schema, which is a CQL script or Cassandra's schema tables, says about the data.
import type { Dialect } from "../../../data/schema/dialect.ts"
import type { TextMap } from "../../import/cql-text.ts"
import { type Creation, baseCreations } from "../../import/create-statements.ts"
import type { DataCenters } from "../../import/replication.ts"

export interface Definition extends Creation {
  readonly keyspace: string
}

/** Tables are named as `displayName` returns them. */
export interface Definitions {
  readonly elements: Definition[]
  readonly tables: { readonly keyspace: string; readonly table: string; readonly id: string | null }[]
  readonly drops: { readonly table: string; readonly column: string; readonly micros: number }[]
  /** By keyspace, as the source had it. */
  readonly replication: Map<string, TextMap>
  readonly notes: string[]
}

/** What the statements must be fitted to. */
export interface SchemaTarget {
  readonly dataCenters: DataCenters
  readonly factor: number | undefined
  readonly dialect: Dialect
  wants(keyspace: string): boolean
}

export function noDefinitions(): Definitions {
  return { elements: [], tables: [], drops: [], replication: new Map(), notes: [] }
}

export function keyspaceDefinition(
  name: string,
  replication: TextMap,
  hasDurableWrites: boolean,
  target: SchemaTarget,
): Definition {
  const empty = { types: [], functions: [], aggregates: [], tables: [], indexes: [], views: [], omissions: [] }
  const keyspace = { ...empty, name, replication, hasDurableWrites, describedViews: null }
  return { ...(baseCreations(keyspace, target.dataCenters, target.factor)[0] as Creation), keyspace: name }
}
