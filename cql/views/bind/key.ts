// The PRIMARY KEY and CLUSTERING ORDER BY of a view. Their names are those of the view's own columns. Over a join they
// may also name any column of its tables (`Selection.keyName`).
import type { CreateViewStatement } from "../../language/ast-schema.ts"

/** The primary key has no columns if it is to be derived. */
export type Key = Pick<CreateViewStatement, "primaryKey" | "clusteringOrder">

export const NO_KEY: Key = { primaryKey: { partitionKey: [], clustering: [] }, clusteringOrder: [] }

export function withKeyNames({ primaryKey, clusteringOrder }: Key, replace: (name: string) => string): Key {
  return {
    primaryKey: { partitionKey: primaryKey.partitionKey.map(replace), clustering: primaryKey.clustering.map(replace) },
    clusteringOrder: clusteringOrder.map((each) => ({ ...each, column: replace(each.column) })),
  }
}

export function isGiven({ primaryKey }: Key): boolean {
  return primaryKey.partitionKey.length > 0
}
