// Converts the SSTables of a table's snapshots to equivalent mutations, for an import or a restore.
//
// The SSTables are merged, so that no mutation holds data that the snapshot deletes. Its tombstones may be old enough
// to be purged as soon as they are written, and would then not cover a row that came later from another file.
//
// A backup has the files of every node, but only a few nodes have any one token. The ring is therefore merged window by
// window, and only the files with a partition in the window are open and compared.
import { minOf } from "../data/arrays.ts"
import type { Disk } from "../runtime/disk.ts"
import { resolveTable } from "../data/resolve-schema.ts"
import { type RowMutation, RowMutations } from "../data/row-parts.ts"
import { rowRewriter } from "./snapshot-columns.ts"
import type { TableSchema } from "../data/schema.ts"
import { FULL_RANGE, MIN_TOKEN } from "../data/token.ts"
import type { Token, TokenRange } from "../data/topology.ts"
import { BlockCache } from "./sstable/block-cache.ts"
import { EVERY_ROW, PartitionMerge, STEP } from "./merge/partition-merge.ts"
import { PartitionWalk } from "./merge/partition-walk.ts"
import { SnapshotCursor } from "./snapshot-cursor.ts"
import { SSTable } from "./sstable/sstable.ts"
import { sstablePath } from "./directory/data-directory.ts"
import type { SnapshotInfo } from "./directory/snapshots.ts"

const CACHE_BYTES = 1 << 20
/** Each node after the first adds this many windows, so that a window spans about one token range. */
const WINDOWS_PER_NODE = 16

/** One node's snapshot of a table. */
export interface SnapshotPart {
  readonly folder: string
  readonly info: SnapshotInfo
  /** If set, the node's partitions outside these ranges are skipped. */
  readonly ranges?: readonly TokenRange[] | undefined
}

/**
 * Yields the merged data of the parts, from a token on, as mutations for `table`, which accepts mutations of up to `limitBytes`. Yields
 * null for each row that is entirely deleted, so that the caller can pause in a long run of them. Throws
 * CorruptFileError or DiskError. REQUIRES: there is at least one part, and all have the same schema.
 */
export function* mutationsOf(
  disk: Pick<Disk, "readFile">,
  parts: readonly SnapshotPart[],
  table: TableSchema,
  limitBytes: number,
  from: Token = MIN_TOKEN,
): Generator<RowMutation | null> {
  const descriptor = (parts[0] as SnapshotPart).info.table
  const mutations = new RowMutations(table.id, limitBytes, rowRewriter(descriptor, table.descriptor))
  const stored = resolveTable(descriptor)
  const cache = new BlockCache(CACHE_BYTES)
  const merge = new PartitionMerge()
  const cursors = parts.flatMap((part) =>
    openersOf(disk, part, cache).map((open) => new SnapshotCursor(open, stored, part.ranges ?? [FULL_RANGE])),
  )
  try {
    for (const walk of partitionsOf(cursors, 1 + WINDOWS_PER_NODE * (parts.length - 1), from)) {
      mutations.partition(walk.key, { high: walk.tokenHigh, low: walk.tokenLow })
      walk.open(merge, stored, null)
      yield* partitionMutations(merge, mutations)
    }
  } finally {
    for (const cursor of cursors) cursor.close()
  }
}

/** Reads every data block of the parts, which verifies its checksum. Throws CorruptFileError or DiskError. */
export function checkBlocks(disk: Pick<Disk, "readFile">, parts: readonly SnapshotPart[]): void {
  const cache = new BlockCache(CACHE_BYTES)
  for (const open of parts.flatMap((part) => openersOf(disk, part, cache))) {
    const sstable = open()
    const ahead = sstable.readAhead()
    try {
      for (let index = 0; index < sstable.index.count; index++) sstable.block(index, ahead)
    } finally {
      ahead.release()
      sstable.retire()
    }
  }
}

function openersOf(disk: Pick<Disk, "readFile">, { folder, info }: SnapshotPart, cache: BlockCache): (() => SSTable)[] {
  return info.sstables.map(
    (file) => () => SSTable.open(disk, file.number, sstablePath(folder, file.number), cache, null),
  )
}

/** Yields a walk that is on each partition in turn. Windows are bounded by the high halves of tokens. */
function* partitionsOf(cursors: readonly SnapshotCursor[], windows: number, start: Token): Generator<PartitionWalk> {
  for (const cursor of cursors) {
    cursor.seek(start.high, start.low, null, false)
    cursor.close()
  }
  for (;;) {
    const from = minOf(cursors.filter(({ isExhausted }) => !isExhausted).map(({ tokenHigh }) => tokenHigh))
    if (from === Infinity) return
    const to = from + 2 ** 32 / windows
    const inside: SnapshotCursor[] = []
    for (const cursor of cursors) {
      if (!cursor.isExhausted && cursor.tokenHigh < to) inside.push(cursor)
      else cursor.close()
    }
    const walk = new PartitionWalk(inside)
    walk.seek(from, from === start.high ? start.low : 0, null, false)
    while (walk.next() && walk.tokenHigh < to) yield walk
  }
}

function* partitionMutations(merge: PartitionMerge, mutations: RowMutations): Generator<RowMutation | null> {
  merge.begin(EVERY_ROW, false)
  if (merge.deletion !== null) yield* mutations.partitionDeletion(merge.deletion)
  for (const tombstone of merge.tombstones) yield* mutations.rangeTombstone(tombstone)
  if (merge.static()) yield* mutations.item(merge.bytes, merge.at)
  for (let step = merge.step(); step !== STEP.end; step = merge.step()) {
    if (step === STEP.row) yield* mutations.item(merge.bytes, merge.at)
    else yield null
  }
  yield* mutations.flush()
  merge.close()
}
