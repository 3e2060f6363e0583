// A model of one table, made of plain objects and sorted arrays. It shares no read code with the storage engine, and never
// purges tombstones.
import { compareTokens, rangeContains } from "../../data/ring/token.ts"
import { decodeUpdates } from "../../data/rows/mutation-parts.ts"
import { mutationKey, mutationTokenHigh, mutationTokenLow } from "../../data/rows/mutation.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import type { RowSink } from "../../data/store/local-store.ts"
import type { ReadCommand } from "../../data/store/read-command.ts"
import { Buffer } from "../../runtime/pure.ts"
import { ModelPartition } from "./model-partition.ts"

export class ModelTable {
  readonly #schema: TableSchema
  readonly #partitions = new Map<string, ModelPartition>()

  constructor(schema: TableSchema) {
    this.#schema = schema
  }

  apply(mutation: Buffer): void {
    const key = mutationKey(mutation)
    const token = { high: mutationTokenHigh(mutation), low: mutationTokenLow(mutation) }
    const partition = this.#partitions.getOrInsert(key.toString("hex"), new ModelPartition(token, key))
    for (const { deletion, tombstones, rows } of decodeUpdates(mutation)) {
      if (deletion !== null) partition.delete(deletion, this.#schema)
      for (const tombstone of tombstones) partition.deleteRange(tombstone, this.#schema)
      for (const row of rows) partition.write(row, this.#schema)
    }
  }

  read(command: ReadCommand, sink: RowSink): void {
    const { target, after } = command
    if (target.kind === "partition") {
      if (after?.clustering === null) return
      const partition = this.#partitions.get(Buffer.from(target.key).toString("hex"))
      partition?.read(command, after?.clustering ?? null, command.limit, sink)
      return
    }
    let left = command.limit
    for (const partition of [...this.#partitions.values()].sort(comparePartitions)) {
      if (left <= 0) break
      if (!rangeContains(target.range, partition.token.high, partition.token.low)) continue
      const order = after === null ? 1 : comparePartitions(partition, after)
      if (order < 0 || (order === 0 && after?.clustering === null)) continue
      const live = partition.read(command, order === 0 ? (after?.clustering ?? null) : null, left, sink)
      if (live < 0) break
      left -= live
    }
  }
}

type Keyed = Pick<NonNullable<ReadCommand["after"]>, "token" | "key">

function comparePartitions(a: Keyed, b: Keyed): number {
  return compareTokens(a.token, b.token) || Buffer.compare(a.key, b.key)
}
