// Deletions of very many rows under views. Reads see them at once. The memtable gets them only when all those rows have been told
// to the views, which takes many turns (apply/large-deletions.ts): what a deletion is not merged with stays readable as it was,
// whatever is flushed or compacted meanwhile. One is
//
//   withheld    from `add` on: reads find it here, and its log segment is kept, since it is in no memtable
//   applied     in the memtable like any other: `applied`
//   dropped     with everything else of the table, by TRUNCATE or DROP: `clear`
import type { LogPosition } from "../../data/local-store.ts"
import type { TableSchema } from "../../data/schema.ts"
import { Buffer, assert } from "../../runtime/pure.ts"
import { readInt32, readUint32 } from "../../data/bytes.ts"
import type { Token } from "../../data/topology.ts"
import { SEGMENT_HEADER_BYTES } from "../log/commit-log-format.ts"
import { Memtable } from "../memtable/memtable.ts"
import { PART, putUpdate } from "../memtable/put-update.ts"
import { MUTATION_KEY_AT, MUTATION_TOKEN_AT, keyEnd } from "../merge/mutation-layout.ts"

export class WithheldDeletion {
  /** The mutation that it is of, whole, and where in it the table's update is. */
  readonly mutation: Buffer
  readonly update: number
  /** Of its log record. */
  readonly position: LogPosition
  /** Somebody tells the views. */
  isTaken = false
  readonly #ended = Promise.withResolvers<void>()

  constructor(mutation: Buffer, update: number, position: LogPosition) {
    this.mutation = mutation
    this.update = update
    this.position = position
  }

  get key(): Buffer {
    return this.mutation.subarray(MUTATION_KEY_AT, keyEnd(this.mutation, 0))
  }
  get token(): Token {
    return { high: readInt32(this.mutation, MUTATION_TOKEN_AT), low: readUint32(this.mutation, MUTATION_TOKEN_AT + 4) }
  }
  /** Resolves when it is applied or dropped. */
  get ended(): Promise<void> {
    return this.#ended.promise
  }
  end(): void {
    this.#ended.resolve()
  }
}

export class WithheldDeletions {
  readonly #withheld = new Set<WithheldDeletion>()
  /** What reads add to their sources: all of them, and perhaps some that are applied already, which changes nothing. Null: none is withheld. */
  memtable: Memtable | null = null
  #applied = 0
  #unflushed: readonly LogPosition[] = []

  /** Oldest first. */
  get all(): WithheldDeletion[] {
    return [...this.#withheld]
  }
  has(deletion: WithheldDeletion): boolean {
    return this.#withheld.has(deletion)
  }

  /** The deletions of the update at `update` of the mutation at `mutation`, whose log record is at `position`. */
  add(table: TableSchema, bytes: Buffer, mutation: number, update: number, position: LogPosition): void {
    const own = Buffer.from(bytes.subarray(mutation, mutation + readUint32(bytes, mutation)))
    const deletion = new WithheldDeletion(own, update - mutation, position)
    this.#withheld.add(deletion)
    this.memtable ??= new Memtable(table, null)
    putUpdate(this.memtable, own, 0, deletion.update, PART.deletions)
  }

  /** REQUIRES: the memtable that takes writes has it. */
  applied(table: TableSchema, deletion: WithheldDeletion): void {
    assert(this.#withheld.delete(deletion), "a deletion is applied once")
    deletion.end()
    this.#applied++
    if (this.#withheld.size === 0) this.#forget()
    else if (this.#applied > this.#withheld.size) {
      // Made anew only when most of it is of no use: that costs little for each deletion, however many there are.
      this.#forget()
      this.memtable = new Memtable(table, null)
      for (const { mutation, update } of this.#withheld) putUpdate(this.memtable, mutation, 0, update, PART.deletions)
    }
  }

  clear(): void {
    for (const deletion of this.#withheld) deletion.end()
    this.#withheld.clear()
    this.#forget()
  }

  #forget(): void {
    this.memtable = null
    this.#applied = 0
  }

  needsSegment(segment: number): boolean {
    for (const { position } of this.#withheld) if (position.segment <= segment) return true
    return false
  }

  /** Of the log records that a start must look for, though all others up to now may be in SSTables. */
  get positions(): LogPosition[] {
    return this.all.map(({ position }) => position)
  }
  /** Those that the manifest names, for the replay. */
  restore(positions: readonly LogPosition[]): void {
    this.#unflushed = positions
  }
  isUnflushed({ segment, offset }: LogPosition): boolean {
    // What a file did not take went to the start of a later one, and kept its position (commit_failure_policy "ignore").
    return this.#unflushed.some((position) =>
      position.segment === segment
        ? position.offset === offset
        : position.segment < segment && offset === SEGMENT_HEADER_BYTES,
    )
  }

  /** Resolves when none is withheld of those that are now. */
  async settled(): Promise<void> {
    await Promise.all(this.all.map(({ ended }) => ended))
  }
}
