// A mutation as objects, for those who look at every part of it and are not in a hurry.
import type { Buffer } from "../runtime/pure.ts"
import { ByteReader } from "./bytes.ts"
import { mutationKey, visitMutation } from "./mutation.ts"
import type { Deletion, RangeTombstone, Row } from "./row.ts"
import { FLAG, decodeRangeTombstone, decodeRow, itemFlags } from "./row-format.ts"
import type { TableId } from "./schema.ts"

/** What a mutation does to one partition of one table. Bytes are views of the mutation. */
export interface PartitionUpdate {
  readonly table: TableId
  readonly key: Buffer
  readonly deletion: Deletion | null
  readonly rangeTombstones: RangeTombstone[]
  readonly rows: Row[]
}

/** `mutations`: whole ones, one behind the other. Throws CorruptionError. */
export function decodeMutations(mutations: Buffer): PartitionUpdate[] {
  const updates: PartitionUpdate[] = []
  const reader = new ByteReader(mutations)
  while (reader.remaining > 0) {
    const key = mutationKey(mutations.subarray(reader.at))
    visitMutation(reader, {
      update: (table, deletion) => void updates.push({ table, key, deletion, rangeTombstones: [], rows: [] }),
      item: (bytes, from) => {
        const { rangeTombstones, rows } = updates.at(-1) as PartitionUpdate
        if ((itemFlags(bytes, from) & FLAG.range) === 0) rows.push(decodeRow(new ByteReader(bytes, from)))
        else rangeTombstones.push(decodeRangeTombstone(new ByteReader(bytes, from)))
      },
    })
  }
  return updates
}
