// The manifest records which SSTables are live, and the commit log position from which each table is replayed. It is
// one small file that every change replaces atomically, so a crash leaves either the old or the new version. Changes
// are applied one at a time.
//
// If a change fails with a disk error, it does not take effect and the caller gets the error. But if it fails during or
// after the rename, a restart could find either version, until a later change succeeds. `mayReference` therefore
// considers both.
//
// With thousands of tables, each change would write megabytes. So when the file lists more than 128 tables, the
// state is first written to a second file, the base, and the manifest then lists only the tables that differ from it.
// Writing the base is crash-safe, because the manifest on disk yields the same state over the new base as over the old
// one. Both files have this layout:
//
//   0    u32  magic     "BLVm"
//   4    u32  version   5
//   8    u32  length    of the text
//   12   u32  crc       of the text
//   16   text           JSON, see StoredState
//
// Versions 3 and 4 are read in the same way: version 4 has no marks, and version 3 has no base either. Versions 1 and 2
// are rejected, because they do not record when the data arrived or which segments were released.
//
// Drawback: a change costs two syncs and rewrites the entry of every SSTable of the listed tables, 210 bytes each, and
// 90 more for each arrival group and 80 for each repair baseline.
import { ByteWriter } from "../../data/support/bytes.ts"
import type { Mark } from "../../data/store/damage.ts"
import type { StoredRange } from "../../data/ring/range-set.ts"
import { type Buffer, crc32 } from "../../runtime/pure.ts"
import { type Disk, readWhole } from "../../runtime/disk.ts"
import type { LogPosition } from "../../data/store/local-store.ts"
import type { TableId } from "../../data/schema/schema.ts"
import { writeWhole } from "./data-directory.ts"
import { CorruptFileError, DataDirectoryError } from "./errors.ts"
import type { StoredBaseline } from "../../data/store/source-choice.ts"
import { writeManifestText } from "./manifest-text.ts"
import type { ManifestWitness } from "./manifest-witness.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"

const MAGIC = 0x424c566d
const VERSION = 5
const OLDEST_VERSION = 3
const HEADER_BYTES = 16

/** Identifies an SSTable, and says what is lost with it. Serialized as JSON; property names are part of the format. */
export interface FileRecord {
  readonly number: number
  /** See SSTable.identity. */
  readonly identity: string
  readonly span: StoredRange
  /** In decimal. */
  readonly maxTimestamp: string
}

/** The manifest's entry for one SSTable. Serialized as JSON; property names are part of the format. */
export interface ManifestSSTable {
  readonly number: number
  /** A stored entry may lack it, or hold the record of another file, whose number then differs. */
  readonly file?: FileRecord
  /** The lowest level that is stored for any of its data, from leveled compaction. New data has 0. */
  readonly level: number
  /** When the SSTable's last write had arrived, in Unix seconds on this node's clock. */
  readonly arrivedBy: number
  /** When the file was created, in Unix seconds. */
  readonly createdAt: number
  /** Earlier arrival times of a view's entries, latest first. Only compaction records them. */
  readonly arrivals?: readonly ArrivalGroup[]
}

/**
 * The entries of an SSTable that arrived in one period (compaction/entry-arrivals.ts). Serialized as JSON; property names
 * are part of the format.
 */
export interface ArrivalGroup {
  readonly areRetractions: boolean
  readonly arrivedBy: number
  /** The minimum, over these entries, of each entry's highest timestamp. */
  readonly lowestStamp: number
  readonly entries: number
}

/** The manifest's entry for one table. Serialized as JSON; property names are part of the format. */
export interface ManifestTable {
  readonly id: TableId
  /** Commit log records before this position have been flushed or truncated, and are not replayed. */
  readonly replayFrom: LogPosition
  /**
   * Commit log records before `replayFrom` that must be replayed anyway, because they hold a large deletion that had
   * not entered the memtable when it was flushed (tables/deferred-deletions.ts). Absent if there are none.
   */
  readonly withheld?: readonly LogPosition[]
  /** The live SSTables, newest data first. */
  readonly sstables: readonly ManifestSSTable[]
  /** The highest timestamp that compaction has purged from the table, in decimal, or null if nothing was purged. */
  readonly purgedUpTo: string | null
  /**
   * The token ranges that received writes at or below `purgedUpTo` (tables/late-writes.ts), as inclusive pairs of
   * decimal tokens in ascending order.
   */
  readonly late: readonly (readonly [string, string])[]
  /**
   * The repair baselines (tables/baselines.ts), in token order. A release that does not know them drops them with its
   * first change of the table, so they never become stale.
   */
  readonly baselines?: readonly StoredBaseline[]
  /** The digest of the table's summary (tables/summary-file.ts). */
  readonly summary?: string
  /** Present while the table has incomplete ranges. */
  readonly damage?: ManifestDamage
}

/** See tables/table-damage.ts. Serialized as JSON; property names are part of the format. */
export interface ManifestDamage {
  readonly marks: readonly (Omit<Mark, "ranges"> & { readonly ranges: readonly StoredRange[] })[]
  /** If absent, all SSTables and the commit log are suspect. */
  readonly suspects?: readonly number[]
  /** The baselines of the suspect data, and the lowest timestamp that has arrived since the first mark. */
  readonly repaired?: readonly StoredBaseline[]
  readonly arrivedFrom?: string
  /** The SSTables and the checkpoint of an unfinished refill. */
  readonly refill?: { readonly files: readonly number[]; readonly progress: unknown }
}

/** The contents of the manifest. Serialized as JSON; property names are part of the format. */
export interface ManifestState {
  /** The next SSTable's number; numbers are never reused. */
  readonly nextNumber: number
  readonly tables: readonly ManifestTable[]
  /** Dropped tables that may still have records in the commit log. */
  readonly dropped: readonly TableId[]
  /**
   * Commit log segments up to this one have been durable. If one of them is missing, it was released rather than lost.
   */
  readonly durableSegment: number
}

interface StoredState extends ManifestState {
  /** Present if there is a base file. Its tables are included, except those listed here again or in `gone`. */
  readonly base?: { readonly gone: readonly TableId[] }
  /** A stored manifest may lack it. */
  readonly origin?: Origin
}

/** Serialized as JSON; property names are part of the format. */
interface Origin {
  readonly hostId: string | undefined
  /** Increases with every change. A base has the number of the change that it includes last. */
  readonly sequence: number
  /** The lowest sequence number that the base may have. */
  readonly baseSequence: number
}

/** The node that opens a manifest in order to use it. */
interface Owner {
  readonly hostId: string
  readonly witness: ManifestWitness
}

export const MANIFEST_REMEDY = "restore the file, or replace the node"

export const EMPTY_MANIFEST: ManifestState = { nextNumber: 1, tables: [], dropped: [], durableSegment: 0 }

export class Manifest {
  /** Whether an older copy was found at startup. The first change hides that, so it must record the loss. */
  readonly wasStale: boolean
  readonly #witness: ManifestWitness | undefined
  readonly #maxListed: number
  #origin: Origin
  readonly #disk: Disk
  readonly #path: string
  #state: ManifestState
  /** The tables in the base file, by ascending id. A table that is unchanged since is the same object in `#state`. */
  #base: readonly ManifestTable[]
  /** The number of tables that the manifest file on disk lists. */
  #listed: number
  /**
   * The SSTables of changes that failed during the rename. The file on disk may list them even if `#state` does not.
   */
  readonly #possiblyReferenced = new Set<string>()
  readonly #files = new WeakMap<ManifestTable, ReadonlySet<number>>()
  /** Reused, because allocating megabytes for each change costs more than filling them. */
  readonly #out = new ByteWriter()
  #tail: Promise<void> = Promise.resolve()

  private constructor(disk: Disk, path: string, owner: Owner | undefined, maxListed: number) {
    const { base, origin, ...state }: StoredState = disk.exists(path) ? read(disk, path, owner) : EMPTY_MANIFEST
    this.#disk = disk
    this.#path = path
    this.#witness = owner?.witness
    this.#maxListed = maxListed
    this.#origin = { sequence: 0, baseSequence: 0, ...origin, hostId: owner?.hostId ?? origin?.hostId }
    this.#base = base === undefined ? [] : read(disk, this.#basePath, owner, origin?.baseSequence).tables
    this.wasStale = owner?.witness.isAheadOf(this.#origin.sequence, state.nextNumber) ?? false
    const { nextNumber, durableSegment } = owner !== undefined && this.wasStale ? owner.witness.found : state
    const replaced = new Set([...state.tables.map(({ id }) => id), ...(base?.gone ?? [])])
    this.#state = {
      ...state,
      nextNumber: Math.max(state.nextNumber, nextNumber),
      durableSegment: Math.max(state.durableSegment, durableSegment),
      tables: [...this.#base.filter(({ id }) => !replaced.has(id)), ...state.tables].toSorted((a, b) => a.id - b.id),
    }
    this.#listed = state.tables.length
  }

  get #basePath(): string {
    return `${this.#path}-base`
  }

  /** Changes nothing. Throws CorruptFileError, DiskError or DataDirectoryError. */
  static open(
    disk: Disk,
    path: string,
    owner?: Owner,
    maxListed: number = DEFAULT_SIZES.manifestListedTables,
  ): Manifest {
    return new Manifest(disk, path, owner, maxListed)
  }

  /** Brings the witness up to date. REQUIRES: the file is durable, and has been changed if it was stale. */
  renewWitness(): void {
    this.#witness?.advance({ ...this.#state, sequence: this.#origin.sequence })
  }

  /** The state after the last change that reached the disk. */
  get state(): ManifestState {
    return this.#state
  }

  /**
   * Applies `change` after all earlier changes, and resolves once the result is durable. If `change` returns null, the
   * state stays as it is.
   */
  commit(change: (state: ManifestState) => ManifestState | null): Promise<void> {
    const result = this.#tail.then(async () => {
      // If this fails, either base may be on disk, so no change is written until it has succeeded.
      if (this.#listed > this.#maxListed) {
        await writeWhole(this.#disk, this.#basePath, encode({ ...this.#state, origin: this.#origin }))
        this.#origin = { ...this.#origin, baseSequence: this.#origin.sequence }
        this.#base = this.#state.tables
        this.#listed = 0
      }
      const state = change(this.#state)
      if (state === null) return
      const sequence = Math.max(this.#origin.sequence, this.#witness?.found.sequence ?? 0) + 1
      const stored = { ...diffFromBase(state, this.#base), origin: { ...this.#origin, sequence } }
      let mayBeRenamed = false as boolean
      try {
        await writeWhole(this.#disk, this.#path, encode(stored, this.#out), () => {
          mayBeRenamed = true
        })
      } catch (error) {
        if (mayBeRenamed) for (const name of namesIn(state)) this.#possiblyReferenced.add(name)
        throw error
      }
      this.#state = state
      this.#listed = stored.tables.length
      this.#possiblyReferenced.clear()
      this.#origin = stored.origin
      this.renewWitness()
    })
    // A failed change is reported to its caller and does not block later changes.
    this.#tail = result.catch(() => undefined)
    return result
  }

  /** Whether a restart after a crash might look for the SSTable. REQUIRES: no pending change adds it. */
  mayReference(table: TableId, number: number): boolean {
    return (
      this.#possiblyReferenced.has(nameOf(table, number)) ||
      this.#state.tables.some((entry) => entry.id === table && this.#filesOf(entry).has(number))
    )
  }

  #filesOf(table: ManifestTable): ReadonlySet<number> {
    let files = this.#files.get(table)
    if (files === undefined) this.#files.set(table, (files = new Set(filesOf(table))))
    return files
  }

  /** Resolves when every change requested so far has completed or failed. */
  settled(): Promise<void> {
    return this.#tail
  }
}

function read(disk: Disk, path: string, owner: Owner | undefined, minSequence = 0): StoredState {
  const stored = decode(readWhole(disk, path), path)
  const { hostId, sequence = 0 } = stored.origin ?? {}
  if (owner !== undefined && hostId !== undefined && hostId !== owner.hostId)
    throw new DataDirectoryError("other_host", `${path} belongs to the node ${hostId}: ${MANIFEST_REMEDY}`)
  if (sequence < minSequence) throw new DataDirectoryError("damaged", `${path} is an older copy: ${MANIFEST_REMEDY}`)
  return stored
}

/** Returns the difference between the state and the base. Both lists of tables are sorted by id. */
function diffFromBase(state: ManifestState, base: readonly ManifestTable[]): StoredState {
  if (base.length === 0) return state
  const tables: ManifestTable[] = []
  const gone: TableId[] = []
  let at = 0
  for (const table of state.tables) {
    for (let old = base[at]; old !== undefined && old.id < table.id; old = base[++at]) gone.push(old.id)
    if (base[at] !== table) tables.push(table)
    if (base[at]?.id === table.id) at++
  }
  return { ...state, tables, base: { gone: [...gone, ...base.slice(at).map(({ id }) => id)] } }
}

function nameOf(table: TableId, number: number): string {
  return `${table}/${number}`
}
function namesIn({ tables }: ManifestState): string[] {
  return tables.flatMap((table) => filesOf(table).map((number) => nameOf(table.id, number)))
}

/** The numbers of the table's live and quarantined SSTables. */
export function filesOf({ sstables, damage }: ManifestTable): number[] {
  return sstables.map(({ number }) => number).concat(damage?.marks.flatMap(({ file }) => file ?? []) ?? [])
}

/**
 * Returns the state with one table's entry changed or added. REQUIRES: the commit log is durable up to the entry's
 * `replayFrom`.
 */
export function withTable(
  state: ManifestState,
  id: TableId,
  change: (table: ManifestTable) => ManifestTable,
): ManifestState {
  const at = state.tables.findLastIndex((other) => other.id < id) + 1
  const old = state.tables[at]?.id === id ? state.tables[at] : undefined
  const table = change(old ?? { id, replayFrom: { segment: 0, offset: 0 }, sstables: [], purgedUpTo: null, late: [] })
  const { segment, offset } = table.replayFrom
  const durableSegment = Math.max(state.durableSegment, offset === 0 ? segment - 1 : segment)
  return { ...state, durableSegment, tables: state.tables.toSpliced(at, old === undefined ? 0 : 1, table) }
}

/** The result is valid until `out` is used again. */
export function encode(state: StoredState, out: ByteWriter = new ByteWriter()): Buffer {
  out.reset()
  out.grow(HEADER_BYTES)
  writeManifestText(state, out)
  const [bytes, text] = [out.view(), out.view(HEADER_BYTES)]
  bytes.writeUInt32BE(MAGIC, 0)
  bytes.writeUInt32BE(VERSION, 4)
  bytes.writeUInt32BE(text.length, 8)
  bytes.writeUInt32BE(crc32(text), 12)
  return bytes
}

export function decode(bytes: Buffer, path: string): StoredState {
  if (bytes.length < HEADER_BYTES || bytes.readUInt32BE(0) !== MAGIC)
    throw new CorruptFileError(path, 0, "expected a manifest")
  const version = bytes.readUInt32BE(4)
  if (version < OLDEST_VERSION || version > VERSION) {
    const message = `${path} has version ${version}; this version reads ${OLDEST_VERSION} to ${VERSION}`
    throw new DataDirectoryError(version < OLDEST_VERSION ? "older_format" : "newer_format", message)
  }
  const length = bytes.readUInt32BE(8)
  const text = bytes.subarray(HEADER_BYTES, HEADER_BYTES + length)
  // A zeroed header is consistent, because the CRC of nothing is 0.
  if (length === 0 || text.length !== length || crc32(text) !== bytes.readUInt32BE(12))
    throw new CorruptFileError(path, HEADER_BYTES, `expected ${length} bytes with a matching CRC`)
  return JSON.parse(text.toString()) as StoredState
}
