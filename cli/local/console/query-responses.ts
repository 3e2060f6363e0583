// The responses of query-routes.ts. The browser imports this file, so it must not import anything of Node.js.

/** A row's values without the rounding, escapes and shortening of those that are shown. */
export interface ExactRow {
  readonly texts: readonly (string | null)[]
  /** The text of a JSON object, whose numbers may have more digits than JavaScript's. */
  readonly json: string
}

export interface StatementResponse {
  readonly coordinator: string
  readonly elapsedMs: number
  readonly kind: "void" | "rows" | "keyspace" | "schema" | "error"
  readonly error: string | null
  /** Set with `error`. True if the same request may succeed later. */
  readonly isTransient?: boolean
  readonly warnings: readonly string[]
  readonly columns: readonly { readonly name: string; readonly type: string }[]
  readonly rows: readonly (readonly (string | null)[])[]
  /** For each column, each row's rank in the order of the column's type. Equal values have equal ranks. */
  readonly ranks?: readonly (readonly (number | null)[])[]
  /** Absent for a live query, and for very large rows unless the request has `isExport`. An export has no `rows`. */
  readonly exactRows?: readonly ExactRow[]
  readonly pagingState: string | null
  /** The keyspace that USE selected. */
  readonly keyspace: string | null
  readonly traceId: string | null
}

export interface TraceEvent {
  readonly node: string
  /** The time since the coordinator received the request. */
  readonly atMicros: number
  readonly activity: string
}

export interface TraceResponse {
  /** When the coordinator responded. Replicas and view updates may continue after that. */
  readonly durationMicros: number
  readonly events: readonly TraceEvent[]
  readonly isCut: boolean
}

export interface SchemaColumn {
  readonly name: string
  readonly type: string
  /** As in system_schema.columns. */
  readonly kind: string
}

export interface SchemaTable {
  readonly keyspace: string
  readonly name: string
  readonly isView: boolean
  /** As in `SELECT *`. In a table, the primary key comes first. */
  readonly columns: readonly SchemaColumn[]
}

export interface SchemaKeyspace {
  readonly name: string
  readonly isSystem: boolean
  readonly tables: readonly SchemaTable[]
}

export interface SchemaResponse {
  readonly keyspaces: readonly SchemaKeyspace[]
}

/** What one replica holds for a cell, a row marker, a deletion or a view row. */
export interface HeldValue {
  /** For any kind but "value", `text` is a description. */
  readonly kind: "value" | "marker" | "deleted" | "absent"
  readonly text: string
  /** The write timestamp in microseconds, which a number cannot always hold. */
  readonly timestamp?: string
  readonly ttlSeconds?: number
}

export interface ComparedLine {
  readonly id: string
  readonly label: string
  /** By node, for the replicas that responded. A value is stale if merging all replicas gives a different one. */
  readonly values: Readonly<Record<string, HeldValue & { readonly isStale: boolean }>>
}

/** A partition of the table, or one row of a view. */
export interface ComparedGroup {
  readonly id: string
  readonly table: string
  readonly isView: boolean
  /** Whether these are rows of an intermediate result of the view. */
  readonly isStage: boolean
  readonly key: string
  readonly place: number
  readonly replicas: readonly string[]
  readonly lines: readonly ComparedLine[]
}

export interface ReplicasResponse {
  /** The replicas of all groups. `problem` says why a node could not be read. */
  readonly nodes: readonly { readonly name: string; readonly problem: string | null }[]
  readonly groups: readonly ComparedGroup[]
  /** The views that a missing permission or a limit kept from being compared. */
  readonly skippedViews: readonly string[]
  /** What was left out. */
  readonly notes: readonly string[]
}
