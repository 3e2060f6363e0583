// CQL types as immutable trees of plain data. Codecs and comparators are looked up by `kind`
// (types/type-operations.ts).
//
// These types are serialized as JSON in the schema; property names are part of the format.

export type NativeTypeName =
  | "ascii"
  | "bigint"
  | "blob"
  | "boolean"
  | "counter"
  | "date"
  | "decimal"
  | "double"
  | "duration"
  | "float"
  | "inet"
  | "int"
  | "smallint"
  | "text"
  | "time"
  | "timestamp"
  | "timeuuid"
  | "tinyint"
  | "uuid"
  | "varint"

export type JsonForm = "json" | "jsonb"

export type CqlType =
  | {
      readonly kind: "native"
      readonly name: NativeTypeName
      readonly custom?: CustomType
      /** Set on a text that a view computes as JSON, so that other expressions nest it as JSON and not as a string. */
      readonly json?: JsonForm
      /** Set on a timestamp without time zone that a view computes (cql/functions/time/local-times.ts). */
      readonly isLocal?: true
    }
  | { readonly kind: "list"; readonly element: CqlType; readonly frozen: boolean }
  | { readonly kind: "set"; readonly element: CqlType; readonly frozen: boolean }
  | { readonly kind: "map"; readonly key: CqlType; readonly value: CqlType; readonly frozen: boolean }
  | {
      readonly kind: "tuple"
      readonly elements: readonly CqlType[]
      /** Set on a view's wrapped key (cql/functions/key-functions.ts), whose flag and number of fields never vary. */
      readonly isWrapper?: true
    }
  | {
      readonly kind: "udt"
      readonly keyspace: string
      readonly name: string
      readonly fields: readonly UdtField[]
      readonly frozen: boolean
    }
  | { readonly kind: "vector"; readonly element: CqlType; readonly dimension: number }

/**
 * A custom type, which CQL names by its Java class. Code that does not check for `custom` treats its values as blobs.
 */
export interface CustomType {
  /** The fully qualified class name, as reported to clients. */
  readonly className: string
  /** The sort order of a composite type. If absent, values sort by their bytes. */
  readonly order?: CompositeOrder
}

/** The sort order of a CompositeType or DynamicCompositeType (see types/composite.ts). */
export interface CompositeOrder {
  readonly components: readonly CqlType[]
  /** The type for each one-letter alias. Set only for a DynamicCompositeType. */
  readonly aliases?: Readonly<Record<string, CqlType>>
  /** The indexes (or, in a dynamic composite, the aliases) of the components that sort in descending order. */
  readonly reversed?: readonly string[]
  /** A rank for each alias, which orders components of different types. If absent, they sort by alias. */
  readonly ranks?: Readonly<Record<string, number>>
}

export interface UdtField {
  readonly name: string
  readonly type: CqlType
  /**
   * Set if ALTER TYPE has added the field while the type was in a clustering key. A value that lacks it then differs from
   * one in which it is empty, as it does from null. Cassandra's rule for other fields is not a consistent order.
   */
  readonly isAddedInKey?: true
}

/** True for types whose value is stored as several cells, one per element: collections and UDTs that are not frozen. */
export function isMultiCell(type: CqlType): boolean {
  switch (type.kind) {
    case "list":
    case "set":
    case "map":
    case "udt":
      return !type.frozen
    case "native":
    case "tuple":
    case "vector":
      return false
  }
}
