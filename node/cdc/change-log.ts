// Change data capture: what this replica is asked to write to tables WITH cdc = true, appended to segments (change-segment.ts).
//
// 1. A mutation is with the operating system before the store sees it. So after kill -9 the log has everything that the table has.
// 2. Syncs follow in the background. Where acknowledgements wait for the commit log's sync they wait for this one too.
// 3. Consumers remove what they have read. When the space is used up writes are refused, or the oldest segment is removed.
//
// What it does not do: take a record back when the store then refuses the write.
import type { ClusterMetadata, Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import type { ChangeSink } from "../../coordinator/requests/coordinator-deps.ts"
import { keepUpdates, tablesOf } from "../../data/mutation-updates.ts"
import type { TableDescriptor, TableId } from "../../data/schema.ts"
import type { Clock } from "../../runtime/clock.ts"
import { type AppendFile, type Disk, DiskError } from "../../runtime/disk.ts"
import { Buffer, type Maybe } from "../../runtime/pure.ts"
import { syncDirectory } from "../../storage/directory/sync-files.ts"
import type { Log } from "../support/log.ts"
import type { StorageSettings } from "../settings/storage-settings.ts"
import { CHANGES_FOLDER, RECORD, encodeRecord, segmentPath, segmentsAmong } from "./change-segment.ts"

const MAX_SEGMENT_BYTES = 16 * 1024 * 1024
const PERIODIC_SYNC_MS = 100
/** How often a full log looks whether a consumer has made room. */
const SPACE_CHECK_MS = 250

export interface ChangeLogDeps {
  readonly disk: Disk
  readonly clock: Clock
  readonly metadata: ClusterMetadata
  readonly log: Log
  readonly dataDirectory: string
  readonly settings: StorageSettings
}

interface OpenSegment {
  readonly file: AppendFile
  readonly described: Set<TableDescriptor>
  isNameDurable: boolean
  /** The last sync that was asked for. Until it begins, later records share it. */
  sync: Promise<void>
  isSyncDue: boolean
}

export class ChangeLog implements ChangeSink {
  isOn = false
  readonly #deps: ChangeLogDeps
  readonly #folder: string
  readonly #segmentBytes: number
  #tables = new Map<TableId, TableDescriptor>()
  #open: OpenSegment | null = null
  #lastNumber = 0
  #fullUntilMs = -Infinity
  #isFailing = false

  constructor(deps: ChangeLogDeps) {
    this.#deps = deps
    this.#folder = `${deps.dataDirectory}/${CHANGES_FOLDER}`
    this.#segmentBytes = Math.min(MAX_SEGMENT_BYTES, deps.settings.cdcTotalSpaceBytes / 4)
    this.#follow(deps.metadata.current())
    deps.metadata.subscribe((snapshot) => this.#follow(snapshot))
  }

  record(mutation: Buffer): Maybe<void> {
    const captured = keepUpdates(mutation.subarray(0, mutation.readUInt32BE(0)), (table) => this.#tables.has(table))
    if (captured === null) return
    try {
      const synced = this.#synced(this.#append(captured))
      this.#isFailing = false
      if (this.#deps.settings.commitlogSync !== "periodic") return synced
    } catch (error) {
      this.#failed(error)
      throw error
    }
  }

  /** Ends the open segment; resolves when it is synced, or has failed to be. */
  async close(): Promise<void> {
    const segment = this.#open
    this.#open = null
    await segment?.sync.catch(() => undefined)
    segment?.file.close()
  }

  #follow({ schemaDescriptor: { keyspaces } }: Snapshot): void {
    this.#tables = new Map(
      keyspaces
        .flatMap(({ tables }) => tables)
        .filter(({ options }) => options.cdc)
        .map((table) => [table.id, table]),
    )
    this.isOn = this.#deps.settings.cdcEnabled && this.#tables.size > 0
  }

  #append(mutation: Buffer): OpenSegment {
    if (this.#open !== null && this.#open.file.size >= this.#segmentBytes) void this.close()
    const segment = (this.#open ??= this.#nextSegment())
    for (const id of tablesOf(mutation)) {
      const table = this.#tables.get(id) as TableDescriptor
      if (!segment.described.has(table))
        segment.file.write(encodeRecord(RECORD.table, Buffer.from(JSON.stringify(table))))
      segment.described.add(table)
    }
    segment.file.write(encodeRecord(RECORD.mutation, mutation))
    return segment
  }

  #nextSegment(): OpenSegment {
    const { disk, clock, settings } = this.#deps
    const full = (): Error =>
      new DiskError("EDQUOT", this.#folder, "cdc_total_space is used up; free up space by consuming")
    if (clock.monotonicMs() < this.#fullUntilMs) throw full()
    disk.makeDirectory(this.#folder)
    const numbers = segmentsAmong(disk.list(this.#folder))
    const sizes = numbers.map((number) => sizeOf(disk, segmentPath(this.#folder, number)))
    let bytes = sizes.reduce((sum, size) => sum + size, 0)
    // The newest segment never stands in the way: no consumer may remove it.
    for (const [index, number] of numbers.slice(0, -1).entries()) {
      if (bytes + this.#segmentBytes <= settings.cdcTotalSpaceBytes) break
      if (settings.cdcBlockWrites) {
        this.#fullUntilMs = clock.monotonicMs() + SPACE_CHECK_MS
        throw full()
      }
      disk.remove(segmentPath(this.#folder, number))
      bytes -= sizes[index] as number
    }
    // A disk that refuses every write must not get an empty file for each. The clock keeps numbers rising when the folder was emptied.
    const newest = numbers.at(-1) ?? 0
    this.#lastNumber =
      sizes.at(-1) === 0 && newest === this.#lastNumber
        ? newest
        : Math.max(newest + 1, Math.floor(clock.nowMicros() / 1000))
    const file = disk.appendFile(segmentPath(this.#folder, this.#lastNumber))
    return { file, described: new Set(), isNameDurable: false, sync: Promise.resolve(), isSyncDue: false }
  }

  #synced(segment: OpenSegment): Promise<void> {
    if (segment.isSyncDue) return segment.sync
    const { disk, clock, settings, dataDirectory } = this.#deps
    segment.isSyncDue = true
    segment.sync = segment.sync.then(async () => {
      if (settings.commitlogSync === "periodic") await clock.sleep(PERIODIC_SYNC_MS)
      segment.isSyncDue = false
      await new Promise<void>((resolve, reject) =>
        segment.file.sync((error) => (error === null ? resolve() : reject(error))),
      )
      if (!segment.isNameDurable) for (const folder of [this.#folder, dataDirectory]) await syncDirectory(disk, folder)
      segment.isNameDurable = true
    })
    segment.sync.catch((error: unknown) => this.#failed(error))
    return segment.sync
  }

  #failed(error: unknown): void {
    if (!(error instanceof DiskError)) throw error
    // A part of a record may be in the file: nothing is written behind it.
    void this.close()
    if (!this.#isFailing) this.#deps.log.warn(`Rejecting mutations to tables with cdc: ${error.message}`)
    this.#isFailing = true
  }
}

/** 0 when a consumer has just removed it. */
function sizeOf(disk: Disk, path: string): number {
  try {
    const file = disk.readFile(path)
    const { size } = file
    file.close()
    return size
  } catch (error) {
    if (error instanceof DiskError && error.code === "ENOENT") return 0
    throw error
  }
}
