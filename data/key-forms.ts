// Rows are told apart by comparing their keys' values, and some values are equal though their bytes differ: 1.5 and 1.50 as a
// clustering are one row. Wherever only bytes can be compared, the one form that stands for all equal ones is taken instead
// (types/key-form.ts); what clients see is what they wrote.
//
//   clusterings of a row's versions      the newest version's is shown; as new: the greater bytes (reconcile.ts)
//   digests of reads                     by key form: replicas may have other versions left of one and the same row
//   entries of an index                  name their row by key form
//   partitions of a view                 what is a clustering column of the table, or is grouped or joined by, is in
//                                        its key form there. Behind the entry's clustering values stands one more,
//                                        which no comparison looks at: the values of such columns as they were written,
//                                        [bytes] each, unless they are in their key form.
//
// Partition keys of tables go by bytes, as Cassandra's do: 1.5 and 1.50 are two partitions, and two rows of each of their views.
//
// Where equal values have equal bytes, which is nearly everywhere, all of this is null and costs nothing.
import type { Buffer } from "../runtime/pure.ts"
import { MAX_KEY_SIZE, serializePartitionKey, splitPartitionKey } from "./partition-key.ts"
import { MISSING_VALUE, decodeClustering, encodeClustering } from "./row-format.ts"
import type {
  ColumnDescriptor,
  ColumnId,
  ColumnKind,
  ColumnSchema,
  KeyForms,
  TableSchema,
  ViewDescriptor,
  ViewEqualForms,
} from "./schema.ts"
import { type KeyForm, keyFormOf } from "./types/key-form.ts"

export const NO_KEY_FORMS: KeyForms = { clustering: null, partition: null }

export function keyFormsOf(
  partitionKey: readonly ColumnSchema[],
  clustering: readonly ColumnSchema[],
  equalForms: ViewEqualForms | undefined,
): KeyForms {
  const partition = partitionKey.map(({ id, type }) =>
    equalForms?.joined.includes(id) === true ? keyFormOf(type) : null,
  )
  const forms = clustering.map(({ id, type }) => (equalForms?.apart.includes(id) === true ? null : keyFormOf(type)))
  const isJoined = partition.some((form) => form !== null)
  if (!isJoined && forms.every((form) => form === null)) return NO_KEY_FORMS
  return {
    partition: isJoined ? partition : null,
    // What stands behind the last column is not part of the key.
    clustering: (bytes) =>
      encodeClustering(
        decodeClustering(bytes)
          .slice(0, forms.length)
          .map((value, index) => (value === MISSING_VALUE ? value : (forms[index]?.(value) ?? value))),
      ),
  }
}

/**
 * What of it a new view must know. `columns`: its key columns, `held`: what each of them is in the base. Nothing when there is nothing
 * to know, so that the descriptors of nearly all views stay as they are.
 */
export function viewEqualForms(
  columns: readonly ColumnDescriptor[],
  held: readonly ColumnDescriptor[],
): Pick<ViewDescriptor, "equalForms"> {
  const find = (here: ColumnKind, there: ColumnKind): ColumnId[] =>
    columns
      .filter(({ kind, type }, index) => kind === here && held[index]?.kind === there && keyFormOf(type) !== null)
      .map(({ id }) => id)
  const equalForms = { joined: find("partition_key", "clustering"), apart: find("clustering", "partition_key") }
  return equalForms.joined.length + equalForms.apart.length === 0 ? {} : { equalForms }
}

/** A view's key as its rows are told apart by: every value in the form that stands for all equal ones, unless it goes by bytes. */
export function nameOfViewKey(view: TableSchema, key: readonly Buffer[]): readonly Buffer[] {
  const { clustering, partition } = view.keyForms
  if (clustering === null) return key
  const columns = view.partitionKey.length
  return [
    ...namedPartition(partition, key.slice(0, columns)),
    ...decodeClustering(clustering(encodeClustering(key.slice(columns)))),
  ]
}

/** The values of a partition key in the form that partitions are named by. The same array when they go by bytes. */
export function namedPartition(partition: KeyForms["partition"], values: readonly Buffer[]): readonly Buffer[] {
  return partition === null ? values : values.map((value, index) => partition[index]?.(value) ?? value)
}

/** The clustering of the entry at a view's key, as its values were written. */
export function writtenClustering(view: TableSchema, key: readonly Buffer[]): Buffer {
  const { partition } = view.keyForms
  const clustering = key.slice(view.partitionKey.length)
  if (partition === null) return encodeClustering(clustering)
  const joined = key.filter((_value, index) => (partition[index] ?? null) !== null)
  const forms = partition.filter((form) => form !== null)
  if (joined.every((value, index) => (forms[index] as KeyForm)(value).equals(value)))
    return encodeClustering(clustering)
  const written = encodeClustering([...clustering, encodeClustering(joined)])
  // There is room for a whole key, and seldom none for this: then readers see the key form.
  return written.length <= MAX_KEY_SIZE ? written : encodeClustering(clustering)
}

/** The partition key of the view's row with this clustering, as its values were written. */
export function writtenPartitionKey(
  { keyForms, partitionKey, clustering: columns }: TableSchema,
  key: Uint8Array,
  clustering: Uint8Array,
): Uint8Array {
  const written = decodeClustering(clustering)[columns.length]
  if (written === undefined || keyForms.partition === null) return key
  const joined = decodeClustering(written)
  const values = splitPartitionKey(partitionKey.length, key)
  return serializePartitionKey(
    values.map((value, index) => ((keyForms.partition?.[index] ?? null) === null ? value : (joined.shift() ?? value))),
  )
}
