// Reads of one partition in one turn: rows go to the reader as they lie, or merged from the places that have them, without a
// command or an object for each.
//
// 1. One row: the newest place that has it may answer alone, if everything in the older ones has lower timestamps. Those are
//    not even looked at.
// 2. Otherwise the places that have the partition are merged (merge/partition-merge.ts). A row that lies in one of them, or
//    that the newest has wholly, is handed on without a copy.
// 3. A partition with a static row goes the long way (read-run.ts), since that alone may be a row of the answer, and so does a
//    read that meets very many rows or bytes: the long way lets others be served in between. That may show after rows
//    were handed on: the caller forgets them.
//
// It never waits: when blocks are better waited for (read-pace.ts) the caller takes the long way at once.
import type { Buffer } from "../../runtime/pure.ts"
import type { DirectRead, DirectSink } from "../../data/direct-read.ts"
import { FLAG, itemFlags, simpleTimestampAt } from "../../data/row-format.ts"
import type { Memtable } from "../memtable/memtable.ts"
import { PartitionMerge, STEP } from "../merge/partition-merge.ts"
import type { PartitionSource } from "../merge/partition-source.ts"
import { slicesAfter } from "./read-run.ts"
import { compareTimestampAt, isLiveRow } from "../merge/row-merge.ts"
import { isRuledOut, sieve } from "../sstable/filter-sieve.ts"
import type { SSTable } from "../sstable/sstable.ts"
import type { TableStore } from "../tables/table-store.ts"

export class DirectReader {
  readonly #merge = new PartitionMerge()
  readonly #maxWork: number

  /** `maxWork`: live and dead rows, as the merge counts them. */
  constructor(maxWork: number) {
    this.#maxWork = maxWork
  }

  /** False: the long way, from the start; rows may have been handed on already. Throws CorruptFileError, DiskError. */
  read(store: TableStore, read: DirectRead, sink: DirectSink): boolean {
    const { tokenHigh, tokenLow, key } = read
    const { withheld } = store
    if (withheld.memtable !== null && withheld.memtable.find(tokenHigh, tokenLow, key, 0, key.length) !== 0)
      return false
    if (read.isOneRow && readNewest(store, read, sink)) return true
    // A merge leaves out what deletions cover, and the deletions.
    return read.isExact !== true && this.#merged(store, read, sink)
  }

  #merged(store: TableStore, read: DirectRead, sink: DirectSink): boolean {
    const merge = this.#merge
    merge.open(store.schema, store.schema.dropped?.hidden ?? null, true)
    try {
      store.addStored(merge, read.tokenHigh, read.tokenLow, read.key, read.slices)
      if (merge.isEmpty) return true
      merge.begin(
        read.after === null ? read.slices : slicesAfter(read.slices, read.after, read.reversed, read.table),
        read.reversed,
        store.tombstones,
      )
      if (store.schema.statics.length > 0 && merge.static()) return false
      merge.work = 0
      for (;;) {
        const step = merge.step()
        if (step === STEP.end) return true
        if (
          step === STEP.row &&
          isLiveRow(merge.bytes, merge.at, read.nowSeconds) &&
          !sink.directRow(merge.bytes, merge.at)
        )
          return true
        if (merge.work > this.#maxWork) return false
      }
    } finally {
      merge.close()
    }
  }
}

/** Reads one row from the newest place that has it. False: that is not enough, and nothing was handed on. */
function readNewest(store: TableStore, read: DirectRead, sink: DirectSink): boolean {
  const { tokenHigh, tokenLow, key } = read
  const { active, flushing } = store
  let memtable: Memtable = active
  let partition = active.find(tokenHigh, tokenLow, key, 0, key.length)
  for (let index = 0; index < flushing.length; index++) {
    const other = flushing[index] as Memtable
    const found = other.find(tokenHigh, tokenLow, key, 0, key.length)
    if (found === 0) continue
    if (partition !== 0) return false
    memtable = other
    partition = found
  }
  if (partition === 0) return readFiles(store, 0, read, sink)
  const source = store.openMemtable(memtable, partition)
  try {
    return readRow(store, source, 0, read, sink)
  } finally {
    source.close()
  }
}

/** The same among the SSTables from `from` on: nothing newer has the row. */
function readFiles(store: TableStore, from: number, read: DirectRead, sink: DirectSink): boolean {
  const { sstables } = store
  const sieved = from === 0 ? sieve(sstables, read.tokenHigh, read.tokenLow) : 0
  for (let index = from; index < sstables.length; index++) {
    if (isRuledOut(sieved, index)) continue
    const source = openFile(store, sstables[index] as SSTable, read)
    if (source === null) continue
    try {
      return readRow(store, source, index + 1, read, sink)
    } finally {
      source.close()
    }
  }
  return true
}

/** `older`: the first SSTable that is older than the source. */
function readRow(
  store: TableStore,
  source: PartitionSource,
  older: number,
  read: DirectRead,
  sink: DirectSink,
): boolean {
  if (!source.isPlain) return false
  source.openRows(read.slices, false)
  if (!source.nextRow()) return readFiles(store, older, read, sink)
  const { bytes, at } = source
  if (!source.isSingle || hasHiddenCells(store, bytes, at)) return false
  if (!isNewerThanFiles(store, older, read, bytes, at, sink) && isInFiles(store, older, read)) return false
  if (isLiveRow(bytes, at, read.nowSeconds)) sink.directRow(bytes, at)
  return true
}

/** Whether a reader would see cells of dropped columns, or a row of nothing else. */
function hasHiddenCells({ schema: { dropped } }: TableStore, bytes: Buffer, at: number): boolean {
  if (dropped === null) return false
  // With a marker the row is there whatever else it has.
  const isMarked = (itemFlags(bytes, at) & (FLAG.simple | FLAG.marker)) === (FLAG.simple | FLAG.marker)
  const filter = isMarked ? dropped.again : dropped.hidden
  return filter !== null && filter.touches(bytes, at)
}

/** Whether nothing in the SSTables from `from` on can change what the row shows. */
function isNewerThanFiles(
  store: TableStore,
  from: number,
  read: DirectRead,
  bytes: Buffer,
  at: number,
  sink: DirectSink,
): boolean {
  if (from >= store.sstables.length) return true
  if ((itemFlags(bytes, at) & FLAG.simple) === 0 || !sink.answersAlone(bytes, at)) return false
  const stamp = simpleTimestampAt(bytes, at)
  for (let index = from; index < store.sstables.length; index++) {
    const { filter, maxTimestampHigh, maxTimestampLow } = store.sstables[index] as SSTable
    if (
      compareTimestampAt(bytes, stamp, maxTimestampHigh, maxTimestampLow) <= 0 &&
      filter.mayContain(read.tokenHigh, read.tokenLow)
    )
      return false
  }
  return true
}

function isInFiles(store: TableStore, from: number, read: DirectRead): boolean {
  for (let index = from; index < store.sstables.length; index++) {
    const source = openFile(store, store.sstables[index] as SSTable, read)
    if (source === null) continue
    source.close()
    return true
  }
  return false
}

/** Null: nothing of the partition is there, or surely nothing that the read asks for. */
function openFile(store: TableStore, sstable: SSTable, read: DirectRead): PartitionSource | null {
  return sstable.filter.spans(read.tokenHigh) && sstable.mayHaveRows(read.slices, store.schema)
    ? store.openSSTable(sstable, read.tokenHigh, read.tokenLow, read.key)
    : null
}
