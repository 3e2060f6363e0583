// The compaction job, which runs on a worker thread. It merges SSTables of one table into one or more outputs, and
// omits data that may be purged.
import type { Clock } from "../../runtime/clock.ts"
import { type Disk, DiskError } from "../../runtime/disk.ts"
import { assert } from "../../runtime/pure.ts"
import type { PartitionMeasures } from "../../data/store/local-store.ts"
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import type { TableDescriptor } from "../../data/schema/schema.ts"
import { MIN_TOKEN } from "../../data/ring/token.ts"
import type { TokenRange } from "../../data/ring/topology.ts"
import { BlockCache } from "../sstable/block-cache.ts"
import { copyOwned, isAllOwned } from "../compaction/cleanup.ts"
import { CompactionOutput, type OutputSpec, type WrittenSSTable } from "../compaction/compaction-output.ts"
import { type ArrivalSpec, EntryArrivals } from "../compaction/entry-arrivals.ts"
import { type ForgottenRow, ForgottenRows } from "../compaction/forgotten-rows.ts"
import { CompactionControl, CompactionRateLimiter } from "../compaction/compaction-rate-limiter.ts"
import { type PurgeResult, type PurgeSpec, Purger } from "../compaction/purger.ts"
import { removeQuietly, sstablePath } from "../directory/data-directory.ts"
import { PartitionMerge } from "../merge/partition-merge.ts"
import { PartitionWalk } from "../merge/partition-walk.ts"
import { writerOptions } from "../sstable/sstable-output.ts"
import { SSTableCursor } from "../sstable/sstable-source.ts"
import { SSTableWriter } from "../sstable/sstable-writer.ts"
import { SSTable } from "../sstable/sstable.ts"
import type { Identities } from "../sstable/file-record.ts"
import { OutsideFiles } from "../compaction/outside-files.ts"

/** Inputs are read sequentially, so the cache needs only a few blocks for each. */
const CACHE_BYTES = 1 << 20
/**
 * The number of partitions or rows between checks of the rate limit and the stop flag. A batch takes a fraction of a
 * millisecond.
 */
const BATCH_SIZE = 500

export interface CompactSpec {
  readonly table: TableDescriptor
  readonly partitionLimits?: PartitionMeasures | null
  readonly maxBlockBytes?: number
  /** The paths of the input SSTables, newest first. */
  readonly inputs: readonly string[]
  readonly identities?: Identities
  readonly output: OutputSpec
  /** The job fails if less disk space than this is free, because other writers may take what it has claimed. */
  readonly minFreeBytes?: number
  /** The limits on purging, or null if nothing may be purged. */
  readonly purge: PurgeSpec | null
  /** Set for a view. */
  readonly arrivals?: ArrivalSpec
  /** Set for a cleanup: only partitions in these ranges are kept. */
  readonly owned?: readonly TokenRange[]
  /** With `owned`: always writes a copy, and reads no block outside the ranges. */
  readonly isSalvage?: boolean
  /** Set by the view scrub (the background repair of views): wrong view rows to omit from the output. */
  readonly forgotten?: readonly ForgottenRow[]
  /** The shared memory of a CompactionControl. */
  readonly control: SharedArrayBuffer
}

export interface CompactResult {
  readonly written: readonly WrittenSSTable[]
  /** Null if nothing was purged. */
  readonly purged: PurgeResult | null
  /** Element n - 1 is the number of partitions that were merged from n inputs. */
  readonly merged: readonly number[]
  /** Set if a cleanup found nothing to remove. Nothing was written, and the inputs stay live. */
  readonly isUnchanged?: true
}

declare module "../../runtime/jobs.ts" {
  interface JobSpecs {
    compact: CompactSpec
  }
  interface JobResults {
    compact: CompactResult
  }
}

export async function run(spec: CompactSpec, disk: Disk, signal: AbortSignal, clock: Clock): Promise<CompactResult> {
  const table = resolveTable(spec.table)
  const control = new CompactionControl(spec.control)
  const rateLimiter = new CompactionRateLimiter(clock, control)
  const cache = new BlockCache(CACHE_BYTES)
  const open = (from: Pick<Disk, "readFile">, path: string): SSTable =>
    SSTable.open(from, 0, path, cache, null).expect(spec.identities?.[path])
  const inputs: SSTable[] = []
  const outside = new OutsideFiles(table, spec.purge?.others ?? [], (path) => open(disk, path))
  let output: CompactionOutput | null = null
  try {
    const counting = rateLimiter.counting(disk)
    for (const path of spec.inputs) inputs.push(open(counting, path))
    const pause = async (): Promise<void> => {
      signal.throwIfAborted()
      control.bytesWritten = output?.finishedBytes ?? 0
      await rateLimiter.pause()
      if (disk.freeBytes(spec.output.directory) < (spec.minFreeBytes ?? 0))
        throw new DiskError("ENOSPC", spec.output.directory, "compact into")
    }
    if (spec.owned !== undefined) return await cleanUp(spec, spec.owned, inputs, disk, pause)
    const purger = spec.purge === null ? null : new Purger(table, spec.purge, outside)
    const options = writerOptions(spec.table, spec.partitionLimits, spec.maxBlockBytes)
    const forgotten = spec.forgotten === undefined ? null : new ForgottenRows(table, spec.forgotten)
    const arrivals = spec.arrivals === undefined ? null : new EntryArrivals(table, spec.arrivals, inputs)
    output = new CompactionOutput(disk, spec.output, options, purger, table.dropped?.gone ?? null, forgotten, arrivals)
    const walk = new PartitionWalk(inputs.map((input) => new SSTableCursor(input, table)))
    const merged = await mergeAll(walk, table, output, pause, () => rateLimiter.isPauseDue)
    return { written: await output.finish(), purged: purger?.result() ?? null, merged }
  } catch (error) {
    output?.abandon()
    throw error
  } finally {
    outside.close()
    for (const sstable of inputs) sstable.retire()
  }
}

async function cleanUp(
  spec: CompactSpec,
  owned: readonly TokenRange[],
  [input, ...others]: readonly SSTable[],
  disk: Disk,
  pause: () => Promise<void>,
): Promise<CompactResult> {
  assert(input !== undefined && others.length === 0, "a cleanup has one input")
  const nothing = { written: [], purged: null, merged: [] }
  const cleanup = { input, table: resolveTable(spec.table), owned, pause }
  // Skip a cleanup that would remove nothing. Rewriting needs as much free space as the input takes, which a node that
  // aborts a range movement may not have.
  if (spec.isSalvage !== true && (await isAllOwned(cleanup))) return { ...nothing, isUnchanged: true }
  const { directory, firstNumber: number } = spec.output
  const path = sstablePath(directory, number)
  const options = {
    ...writerOptions(spec.table, spec.partitionLimits, spec.maxBlockBytes),
    dictionary: input.dictionary,
  }
  const summary = await copyOwned(cleanup, () => new SSTableWriter(disk, path, options)).catch((error: unknown) => {
    removeQuietly(disk, path)
    throw error
  })
  if (summary === null) return nothing
  const arrivals = spec.arrivals?.inputs[0]?.arrivals
  const written = { number, summary, ...(arrivals === undefined ? {} : { arrivals }) }
  return { written: [written], purged: null, merged: [summary.statistics.partitions] }
}

async function mergeAll(
  walk: PartitionWalk<SSTableCursor>,
  table: ReturnType<typeof resolveTable>,
  output: CompactionOutput,
  pause: () => Promise<void>,
  isPauseDue: () => boolean,
): Promise<number[]> {
  const merge = new PartitionMerge()
  const merged: number[] = []
  walk.seek(MIN_TOKEN.high, MIN_TOKEN.low, null, false)
  for (let count = 1; walk.next(); count++) {
    const sources = walk.sourceCount
    merged[sources - 1] = (merged[sources - 1] ?? 0) + 1
    if (output.isFull(walk.tokenHigh, walk.tokenLow)) await output.next()
    if (sources > 1 || !output.copy(walk.newest)) {
      const only = sources === 1 ? walk.newest.open() : null
      if (only !== null && only.isPlain) {
        output.beginPlain(only, walk.tokenHigh, walk.tokenLow, walk.key)
      } else {
        walk.open(merge, table, null)
        output.begin(merge, walk.tokenHigh, walk.tokenLow, walk.key)
      }
      while (output.rows(BATCH_SIZE)) {
        await output.drain()
        await pause()
      }
    }
    if (count % BATCH_SIZE !== 0 && !isPauseDue()) continue
    await output.drain()
    await pause()
  }
  // oxlint-disable-next-line typescript/no-unnecessary-condition -- The array has holes.
  return Array.from(merged, (partitions) => partitions ?? 0)
}
