// The public CDC reader: `import { readChanges } from "belvedere/cdc"`. It reads the changes that one node has captured
// directly from the node's files, whether or not the node is running.
import { setTimeout } from "node:timers/promises"
import { decodeMutations } from "../../data/decode-mutation.ts"
import type { TableDescriptor, TableId } from "../../data/schema.ts"
import { type Disk, DiskError } from "../../runtime/disk.ts"
import { RealDisk } from "../../runtime/real/real-disk.ts"
import { type TableChange, changesOf } from "./change.ts"
import {
  CHANGES_FOLDER,
  CHANGES_VERSION,
  type ChangeRecord,
  RECORD,
  nextRecordAt,
  recordAt,
  segmentPath,
  segmentsAmong,
} from "./change-segment.ts"

const POLL_MS = 100

/** A captured change. `position` has the form "segment:offset:index"; pass it as `after` to resume reading. */
export type Change = { readonly position: string } & TableChange

export interface ReadOptions {
  /**
   * The position of the last change already processed. By default, reading starts at the oldest change that is kept.
   */
  readonly after?: string
  /** At the end of the log, wait for more changes until `signal` aborts. */
  readonly follow?: boolean
  readonly signal?: AbortSignal
  /**
   * Delete each segment, except the newest, once the caller asks for the change that follows the segment's last one.
   */
  readonly consume?: boolean
  /** Defaults to the real file system. */
  readonly disk?: Disk
}

/** The log is damaged or has a newer format, a segment was deleted before it was read, or an argument is invalid. */
export class ChangeLogError extends Error {
  override readonly name = "ChangeLogError"
}

/**
 * Yields a node's captured changes in the order in which the node received them. Throws ChangeLogError or DiskError.
 */
export async function* readChanges(dataDirectory: string, options: ReadOptions = {}): AsyncGenerator<Change> {
  const { disk = new RealDisk(), after = "0:0:0", signal } = options
  if (!/^\d+:\d+:\d+$/.test(after)) throw new ChangeLogError(`"${after}" is not a valid position`)
  if (!disk.exists(`${dataDirectory}/metadata`))
    throw new ChangeLogError(`${dataDirectory} is not the data directory of a node`)
  const folder = `${dataDirectory}/${CHANGES_FOLDER}`
  const start = after.split(":").map(Number) as [number, number, number]
  let reader: SegmentReader | null = null
  while (signal?.aborted !== true) {
    // List the segments before reading: the current one is known to be complete only if a later one existed before the
    // read.
    const numbers = disk.exists(folder) ? segmentsAmong(disk.list(folder)) : []
    const current: number = reader?.segment ?? -1
    const next = numbers.find((number) => number > current)
    if (reader !== null && current >= start[0])
      yield* reader.read(current === start[0] ? [start[1], start[2]] : [-1, 0])
    if (next !== undefined) {
      if (reader !== null && options.consume === true) disk.remove(reader.path)
      reader = new SegmentReader(disk, folder, next)
    } else if (options.follow === true) await setTimeout(POLL_MS)
    else return
  }
}

class SegmentReader {
  readonly segment: number
  readonly path: string
  readonly #disk: Disk
  readonly #tables = new Map<TableId, TableDescriptor>()
  #offset = 0

  constructor(disk: Disk, folder: string, segment: number) {
    this.#disk = disk
    this.segment = segment
    this.path = segmentPath(folder, segment)
  }

  /** Yields the changes appended since the last call that come after the given record offset and index. */
  *read([afterOffset, afterIndex]: readonly [number, number]): Generator<Change> {
    const base = this.#offset
    const bytes = this.#readUnreadBytes()
    for (let record = recordAt(bytes, 0); record !== "short"; record = recordAt(bytes, this.#offset - base)) {
      const offset = this.#offset
      const end = record === "invalid" ? nextRecordAt(bytes, offset - base) : record.end
      if (end === null) return
      this.#offset = base + end
      if (record === "invalid") {
        if (offset > afterOffset) throw this.#damage(offset, "is damaged")
      } else if (record.kind !== RECORD.mutation || offset >= afterOffset) {
        for (const [index, change] of this.#decode(record, offset).entries()) {
          if (offset > afterOffset || index > afterIndex)
            yield { position: `${this.segment}:${offset}:${index}`, ...change }
        }
      }
    }
  }

  #decode({ version, kind, payload }: ChangeRecord, offset: number): TableChange[] {
    if (version !== CHANGES_VERSION)
      throw new ChangeLogError(`${this.path} has format ${version}; this release reads ${CHANGES_VERSION}`)
    if (kind === RECORD.table) {
      const table = JSON.parse(payload.toString()) as TableDescriptor
      this.#tables.set(table.id, table)
      return []
    }
    return decodeMutations(payload).flatMap((update) => {
      const table = this.#tables.get(update.table)
      if (table === undefined) throw this.#damage(offset, "has a change to a table whose description is missing")
      return changesOf(table, update)
    })
  }

  #damage(offset: number, what: string): ChangeLogError {
    return new ChangeLogError(
      `${this.path} ${what} at offset ${offset}; to skip it, read after ${this.segment}:${offset + 1}:0`,
    )
  }

  #readUnreadBytes(): Buffer {
    try {
      const file = this.#disk.readFile(this.path)
      try {
        const bytes = Buffer.allocUnsafe(Math.max(0, file.size - this.#offset))
        return bytes.subarray(0, file.readNow(bytes, this.#offset))
      } finally {
        file.close()
      }
    } catch (error) {
      throw error instanceof DiskError && error.code === "ENOENT"
        ? new ChangeLogError(`${this.path} was removed before it was read to its end`)
        : error
    }
  }
}
