// Opens a node's storage: locks the data directory, opens the SSTables in the manifest, and replays the commit log.
import type { Clock } from "../runtime/clock.ts"
import { type Disk, DiskError, syncDirectory } from "../runtime/disk.ts"
import type { Jobs } from "../runtime/jobs.ts"
import { Buffer } from "../runtime/pure.ts"
import type { CreateVectorGraph } from "../runtime/vector-graph.ts"
import type { SegmentHold, StoreEvents } from "../data/local-store.ts"
import type { TableId } from "../data/schema.ts"
import { RECORD_KIND } from "./log/commit-log-format.ts"
import { replayCommitLog } from "./log/commit-log-replay.ts"
import { type ScannedLog, scanCommitLog } from "./log/commit-log-scan.ts"
import { CommitLog } from "./log/commit-log.ts"
import { DataDirectory, sstablePath } from "./directory/data-directory.ts"
import { CorruptFileError, UnknownTableError } from "./directory/errors.ts"
import { BlockCache } from "./sstable/block-cache.ts"
import { Manifest } from "./directory/manifest.ts"
import { MemorySpace } from "./memtable/memory-space.ts"
import { TombstoneSpace } from "./merge/range-tombstone-cache.ts"
import { applyMutation, checkTablesKnown } from "./apply/mutation-apply.ts"
import { BlockingReadPolicy } from "./sstable/blocking-read-policy.ts"
import { DEFAULT_STORE_OPTIONS, type StoreOptions } from "./tables/store-options.ts"
import { SSTable } from "./sstable/sstable.ts"
import { Store } from "./store.ts"
import { TableFiles, withoutTable } from "./tables/table-files.ts"
import type { StoreState } from "./tables/store-state.ts"
import { TableStore } from "./tables/table-store.ts"

export interface StoreParts {
  readonly disk: Disk
  readonly clock: Clock
  readonly jobs: Jobs
  /** Creates the graph index for approximate vector search. If absent, searches compare all vectors. */
  readonly createVectorGraph?: CreateVectorGraph
  /** The node's own data directory, which is created if it is missing. */
  readonly directory: string
  readonly hostId: string
  readonly clusterName: string
  readonly options: Partial<StoreOptions> & Pick<StoreOptions, "tables">
  readonly events: StoreEvents
}

/**
 * Opens the store. Resolves when every acknowledged write is readable again, and all obligations (pending view updates)
 * in the commit log have been reported. Rejects with DataDirectoryError, CorruptFileError, UnknownTableError or
 * DiskError.
 */
export async function openStore(parts: StoreParts): Promise<Store> {
  const { disk, clock, jobs, events, createVectorGraph = () => null } = parts
  const options: StoreOptions = { ...DEFAULT_STORE_OPTIONS, ...parts.options }
  const directory = await DataDirectory.open(disk, parts.directory, parts.hostId, parts.clusterName)
  try {
    const manifest = Manifest.open(disk, directory.manifestPath)
    const space = new MemorySpace(options.memtableSpaceBytes)
    const cache = new BlockCache(options.blockCacheBytes, clock)
    const readPolicy = new BlockingReadPolicy(clock, options.alwaysWaitForDisk)
    const tombstoneSpace = new TombstoneSpace(options.rangeTombstoneCacheBytes)
    const stored = options.tables.filter((table) => table.kind !== "virtual")
    const tables = new Map(stored.map((table) => [table.id, new TableStore(table, space, tombstoneSpace)]))
    const wasDropped = droppedTables(options, manifest)
    await forgetDropped(manifest, tables, wasDropped, directory.manifestPath)
    removeOrphans(directory, manifest, (error) => events.failed?.(error))
    // The previous process may have been killed after creating a table's directory but before syncing its entry.
    await syncDirectory(disk, directory.tablesPath)
    const quarantinesFiles = options.diskFailurePolicy === "best_effort" || options.diskFailurePolicy === "ignore"
    openSSTables(
      directory,
      manifest,
      tables,
      cache,
      readPolicy,
      quarantinesFiles ? (error) => events.diskFailed?.(error) : null,
    )
    const ignoreDamage =
      options.commitFailurePolicy === "ignore" ? (error: Error): void => events.logFailed?.(error) : null
    const scanned = await scanCommitLog(disk, directory.commitLogPath, manifest.state.durableSegment, ignoreDamage)
    const log = openCommitLog({ disk, clock, events, options, directory, manifest }, scanned, () => files.shortenLog())
    const state = {
      disk,
      clock,
      jobs,
      createVectorGraph,
      events,
      options,
      directory,
      manifest,
      log,
      tables,
      space,
      tombstoneSpace,
      cache,
      readPolicy,
    }
    const files: TableFiles = new TableFiles(state)
    const pendingHolds = new Map<number, SegmentHold>()
    await replayCommitLog(disk, scanned, {
      mutation(bytes, at, position, kind) {
        checkTablesKnown(bytes, at, (id) => tables.has(id) || wasDropped(id), directory.commitLogPath)
        applyMutation(bytes, at, tables, position, true, kind === RECORD_KIND.largeDeletion)
      },
      obligation(bytes, position) {
        if (!pendingHolds.has(position.segment)) pendingHolds.set(position.segment, log.hold(position))
        events.obligation(Buffer.from(bytes), position, true)
      },
      chunkEnds: (end) => files.replayed(end),
    })
    const holds = [...pendingHolds.values()]
    files.replayEnded()
    return new Store(state, files, holds)
  } catch (error) {
    directory.close()
    throw error
  }
}

/** Opens the log for appending after the scanned segments. `shortenLog` runs after each new segment. */
function openCommitLog(
  {
    disk,
    clock,
    events,
    options,
    directory,
    manifest,
  }: Pick<StoreState, "disk" | "clock" | "events" | "options" | "directory" | "manifest">,
  scanned: ScannedLog,
  shortenLog: () => void,
): CommitLog {
  // Never reuse the number of a segment that a power loss removed, because the manifest may still refer to it.
  const nextSegment = manifest.state.tables.reduce(
    (next, { replayFrom }) => Math.max(next, replayFrom.segment + 1),
    scanned.nextSegment,
  )
  return new CommitLog(
    disk,
    clock,
    directory.commitLogPath,
    scanned.segments.map(({ id }) => id),
    nextSegment,
    {
      segmentBytes: options.commitlogSegmentBytes,
      totalBytes: options.commitlogTotalBytes,
      sync: options.commitlogSync,
      syncPeriodMs: options.commitlogSyncPeriodMs,
      groupWindowMs: options.commitlogSyncGroupWindowMs,
      ignoreFailures: options.commitFailurePolicy === "ignore",
      onSegment: () => clock.atTurnEnd(() => shortenLog()),
      onFailure: (error) => events.logFailed?.(error),
    },
  )
}

/**
 * Removes from the manifest the tables that were dropped while this node was down. Throws UnknownTableError for a table
 * that neither exists nor was dropped.
 */
async function forgetDropped(
  manifest: Manifest,
  tables: ReadonlyMap<TableId, TableStore>,
  wasDropped: (id: TableId) => boolean,
  path: string,
): Promise<void> {
  const gone = manifest.state.tables.filter(({ id }) => !tables.has(id))
  for (const { id } of gone) if (!wasDropped(id)) throw new UnknownTableError(id, path)
  if (gone.length > 0) await manifest.commit((state) => gone.reduce((left, { id }) => withoutTable(left, id), state))
}

/**
 * Removes files that the manifest does not list: leftovers of interrupted flushes and compactions, and of dropped
 * tables. They are harmless, so a failed removal is only reported, and the next start retries it.
 */
function removeOrphans(
  { disk, tablesPath }: DataDirectory,
  manifest: Manifest,
  onFailure: (error: DiskError) => void,
): void {
  const live = new Map(manifest.state.tables.map(({ id, sstables }) => [String(id), sstables]))
  const remove = (how: "remove" | "removeTree", path: string): void => {
    try {
      disk[how](path)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      onFailure(error)
    }
  }
  for (const name of disk.list(tablesPath)) {
    const path = `${tablesPath}/${name}`
    const numbers = live.get(name)
    if (numbers === undefined) {
      remove("removeTree", path)
      continue
    }
    const wanted = new Set(numbers.map(({ number }) => sstablePath(path, number)))
    for (const file of disk.list(path)) if (!wanted.has(`${path}/${file}`)) remove("remove", `${path}/${file}`)
  }
}

/**
 * Opens the live SSTables and restores each table's state from the manifest. A file that cannot be opened is
 * quarantined and reported to `onQuarantined`. If that is null, the start fails instead.
 */
function openSSTables(
  directory: DataDirectory,
  manifest: Manifest,
  tables: ReadonlyMap<TableId, TableStore>,
  cache: BlockCache,
  readPolicy: BlockingReadPolicy,
  onQuarantined: ((error: Error) => void) | null,
): void {
  for (const { id, replayFrom, withheld: deferred, sstables, purgedUpTo, late, baselines } of manifest.state.tables) {
    const table = tables.get(id) as TableStore
    table.replayFrom = replayFrom
    table.deferred.restore(deferred ?? [])
    table.baselines.restore(baselines ?? [])
    table.late.restore(purgedUpTo, late)
    for (const entry of sstables) table.manifestEntries.set(entry.number, entry)
    for (const { number } of sstables) {
      try {
        table.sstables.push(
          SSTable.open(directory.disk, number, sstablePath(directory.tablePath(id), number), cache, readPolicy),
        )
      } catch (error) {
        if (onQuarantined === null || !(error instanceof CorruptFileError || error instanceof DiskError)) throw error
        table.quarantinedFiles++
        onQuarantined(error)
      }
    }
  }
}

function droppedTables(options: StoreOptions, manifest: Manifest): (id: TableId) => boolean {
  const nextTableId = options.nextTableId ?? options.tables.reduce((next, { id }) => Math.max(next, id + 1), 0)
  const dropped = new Set(manifest.state.dropped)
  return (id) => id < nextTableId || dropped.has(id)
}
