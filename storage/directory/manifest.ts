// Which SSTables are live, and from where in the commit log each table's records are replayed. One small file that is
// replaced atomically by every change: after a crash it is the one before or the one after. Changes are made one at a time.
//
// A change that the disk refuses is not made, and its caller is told. But once the file was to be renamed nobody knows which of the
// two a crash would find, until a later change is on the disk: `mayName` speaks of both.
//
// With thousands of tables each change would write megabytes. So when the file lists more than MOST_LISTED, the state is first
// written to a second one, the base, and the manifest lists only tables that differ from it. Writing the base changes nothing: the
// manifest on the disk means the same over the new base as over the old one. Both files have this form:
//
//   0    u32  magic     "BLVm"
//   4    u32  version   3; 4 when it has a base
//   8    u32  length    of the text
//   12   u32  crc       of the text
//   16   text           JSON, see StoredState
//
// Versions: 4 has a base; 3 tells which log segments were durable; 2 tells each SSTable's level and arrival, and what a table has purged;
// 1 had numbers alone. Older ones are refused: nobody knows when their tables' data arrived, or which segments were let go.
// What is bad about it: a change costs two syncs and rewrites all SSTables of the tables that are listed, 70 bytes each.
import { Buffer, crc32 } from "../../runtime/pure.ts"
import type { Disk } from "../../runtime/disk.ts"
import type { LogPosition } from "../../data/local-store.ts"
import type { TableId } from "../../data/schema.ts"
import { readWhole, writeWhole } from "./data-directory.ts"
import { CorruptFileError, DataDirectoryError } from "./errors.ts"

const MAGIC = 0x424c566d
const VERSION = 3
const VERSION_WITH_BASE = 4
const HEADER_BYTES = 16
const MOST_LISTED = 128

export interface ManifestSSTable {
  readonly number: number
  /** Of leveled compaction: tables of one level above 0 have disjoint tokens. 0 for all others. */
  readonly level: number
  /** The second since 1970, on this node's clock, at which the last write in it had arrived. */
  readonly arrivedBy: number
  /** The second at which the file was made. */
  readonly createdAt: number
}

export interface ManifestTable {
  readonly id: TableId
  /** Records before this position are in the SSTables, or truncated. */
  readonly replayFrom: LogPosition
  /** But for the deletions of these, of which views were still being told (tables/withheld-deletions.ts). Absent: there are none. */
  readonly withheld?: readonly LogPosition[]
  /** The live SSTables, newest data first. */
  readonly sstables: readonly ManifestSSTable[]
  /** The highest timestamp that compaction has purged here, in decimal; null: nothing was purged. */
  readonly purgedUpTo: string | null
  /** Where writes came at or below it: pairs of tokens in decimal, both included, ascending (late-writes.ts). */
  readonly late: readonly (readonly [string, string])[]
}

export interface ManifestState {
  /** The next SSTable's number; numbers are never reused. */
  readonly nextNumber: number
  readonly tables: readonly ManifestTable[]
  /** Tables that were dropped while the commit log may still hold records of them. */
  readonly dropped: readonly TableId[]
  /** Commit log segments up to this one have been on the disk under their names: one that is missing was let go, not lost. */
  readonly durableSegment: number
}

interface StoredState extends ManifestState {
  /** The tables of the base count too, but for those listed here again and those that are `gone`. Absent: there is no base. */
  readonly base?: { readonly gone: readonly TableId[] }
}

export const EMPTY_MANIFEST: ManifestState = { nextNumber: 1, tables: [], dropped: [], durableSegment: 0 }

export class Manifest {
  readonly #disk: Disk
  readonly #path: string
  #state: ManifestState
  /** The tables in the base, by ascending id. A table that has not changed since is the same object in `#state`. */
  #base: readonly ManifestTable[]
  /** How many tables the manifest on the disk lists. */
  #listed: number
  /** SSTables that a crash may find named though `#state` does not name them: of changes that the disk refused half-way. */
  readonly #perhaps = new Set<string>()
  #tail: Promise<void> = Promise.resolve()

  private constructor(disk: Disk, path: string, { base, ...state }: StoredState) {
    this.#disk = disk
    this.#path = path
    this.#base = base === undefined ? [] : decode(readWhole(disk, this.#basePath), this.#basePath).tables
    const replaced = new Set([...state.tables.map(({ id }) => id), ...(base?.gone ?? [])])
    this.#state = {
      ...state,
      tables: [...this.#base.filter(({ id }) => !replaced.has(id)), ...state.tables].toSorted((a, b) => a.id - b.id),
    }
    this.#listed = state.tables.length
  }

  get #basePath(): string {
    return `${this.#path}-base`
  }

  /** Throws CorruptFileError, DiskError, and DataDirectoryError for a newer version. */
  static open(disk: Disk, path: string): Manifest {
    return new Manifest(disk, path, disk.exists(path) ? decode(readWhole(disk, path), path) : EMPTY_MANIFEST)
  }

  /** As of the last change that is on the disk. */
  get state(): ManifestState {
    return this.#state
  }

  /** Makes `change` of the state that the changes before it leave. Resolves once it is on the disk; null: nothing to change. */
  commit(change: (state: ManifestState) => ManifestState | null): Promise<void> {
    const result = this.#tail.then(async () => {
      // If this fails, either base may be on the disk. No change is written until it has succeeded.
      if (this.#listed > MOST_LISTED) {
        await writeWhole(this.#disk, this.#basePath, encode(this.#state))
        this.#base = this.#state.tables
        this.#listed = 0
      }
      const state = change(this.#state)
      if (state === null) return
      const stored = overBase(state, this.#base)
      let isOnItsWay = false
      try {
        await writeWhole(this.#disk, this.#path, encode(stored), () => {
          isOnItsWay = true
        })
      } catch (error) {
        if (isOnItsWay) for (const name of namesIn(state)) this.#perhaps.add(name)
        throw error
      }
      this.#state = state
      this.#listed = stored.tables.length
      this.#perhaps.clear()
    })
    // A change that failed does not stop those behind it; its caller is told.
    this.#tail = result.catch(() => undefined)
    return result
  }

  /** Whether a start after a crash may look for the SSTable. REQUIRES: no change that is on its way brings it in. */
  mayName(table: TableId, number: number): boolean {
    return (
      this.#perhaps.has(nameOf(table, number)) ||
      this.#state.tables.some(({ id, sstables }) => id === table && sstables.some((place) => place.number === number))
    )
  }

  /** Resolves when every change asked for so far is made or has failed. */
  settled(): Promise<void> {
    return this.#tail
  }
}

/** What the manifest has to say beside the base. Both lists of tables ascend. */
function overBase(state: ManifestState, base: readonly ManifestTable[]): StoredState {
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
  return tables.flatMap(({ id, sstables }) => sstables.map(({ number }) => nameOf(id, number)))
}

/** The state with one table's entry changed, or added. REQUIRES: the log is durable up to its `replayFrom`. */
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

export function encode(state: StoredState): Buffer {
  const text = Buffer.from(JSON.stringify(state))
  const bytes = Buffer.alloc(HEADER_BYTES + text.length)
  bytes.writeUInt32BE(MAGIC, 0)
  bytes.writeUInt32BE(state.base === undefined ? VERSION : VERSION_WITH_BASE, 4)
  bytes.writeUInt32BE(text.length, 8)
  bytes.writeUInt32BE(crc32(text), 12)
  text.copy(bytes, HEADER_BYTES)
  return bytes
}

export function decode(bytes: Buffer, path: string): StoredState {
  if (bytes.length < HEADER_BYTES || bytes.readUInt32BE(0) !== MAGIC)
    throw new CorruptFileError(path, 0, "expected a manifest")
  const version = bytes.readUInt32BE(4)
  if (version < VERSION || version > VERSION_WITH_BASE) {
    const message = `${path} has version ${version}; this version reads ${VERSION} and ${VERSION_WITH_BASE}`
    throw new DataDirectoryError(version < VERSION ? "older_format" : "newer_format", message)
  }
  const length = bytes.readUInt32BE(8)
  const text = bytes.subarray(HEADER_BYTES, HEADER_BYTES + length)
  if (text.length !== length || crc32(text) !== bytes.readUInt32BE(12))
    throw new CorruptFileError(path, HEADER_BYTES, `expected ${length} bytes with another CRC`)
  return JSON.parse(text.toString()) as StoredState
}
