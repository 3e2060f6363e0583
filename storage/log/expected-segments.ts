// Remembers, outside the commit log's directory, which segments have synced records that are still needed. A start that
// misses one of them knows that data is lost, while the log of a drained node may be removed.
//
// Each such segment has a file, named by its number. The folder lies among those of the tables. A file that is empty, or
// has other content than the following, says only that the segment exists:
//
//   0   u32  generation    see commit-log-format.ts
//   4   u32  syncedBytes   the segment's chunks were durable up to here
//   8   u32  crc           of the text "OWNER SEGMENT" and the preceding bytes
//
// A drain flushes all rows, but pending view updates still need their segments. It keeps those here too, as hard links
// named NUMBER.kept, from which the next start puts them back if the log has been removed.
//
// INVARIANT: a segment is released only after the removal of its file is durable.
//
// Drawback: the files are not synced, and are written only at a segment's first sync, at flushes and at a clean stop.
// After a crash, a loss of later records looks like a power failure.
import { type Disk, attemptOnDisk, readWhole, syncDirectory } from "../../runtime/disk.ts"
import { Buffer, crc32 } from "../../runtime/pure.ts"
import { removeQuietly, writeWhole } from "../directory/data-directory.ts"
import { segmentName } from "./commit-log-format.ts"

const RECORD_BYTES = 12
const KEPT = ".kept"

export interface SyncedPart {
  readonly generation: number
  readonly syncedBytes: number
}

export class ExpectedSegments {
  /** See ownerTagOf. */
  readonly owner: number
  readonly #unsaved = new Map<number, SyncedPart>()
  readonly #disk: Disk
  readonly #path: string
  readonly #listed: Set<number>
  /** The segments whose files were removed, each with the sync that makes this durable. It is null after a failure. */
  readonly #leaving = new Map<number, object | null>()

  /** REQUIRES: the folder exists, and is synced. */
  constructor(disk: Disk, path: string, owner: number) {
    this.owner = owner
    this.#disk = disk
    this.#path = path
    this.#listed = new Set(
      disk
        .list(path)
        .filter((name) => /^\d+$/.test(name))
        .map(Number),
    )
  }

  get all(): number[] {
    return [...this.#listed]
  }

  /** Returns what the segment's file records, if anything. Throws DiskError. */
  read(segment: number): SyncedPart | null {
    if (!this.#listed.has(segment)) return null
    const bytes = readWhole(this.#disk, `${this.#path}/${segment}`)
    if (bytes.length !== RECORD_BYTES) return null
    const part = { generation: bytes.readUInt32BE(0), syncedBytes: bytes.readUInt32BE(4) }
    return bytes.equals(this.#encode(segment, part)) ? part : null
  }

  /** Touches the disk only for a segment that has no file yet. */
  add(segment: number, part: SyncedPart): void {
    this.#unsaved.set(segment, part)
    if (!this.#listed.has(segment)) this.save()
  }

  /** After a disk error, the next call tries again. */
  save(): void {
    for (const [segment, part] of this.#unsaved) {
      attemptOnDisk(() => {
        const file = this.#disk.appendFile(`${this.#path}/${segment}`, { truncateTo: 0 })
        this.#listed.add(segment)
        if (attemptOnDisk(() => file.write(this.#encode(segment, part)))) this.#unsaved.delete(segment)
        file.close()
      })
    }
  }

  /** Resolves once no start needs the log's directory. REQUIRES: the log is synced, and takes no more records. */
  async keepAll(logPath: string): Promise<void> {
    for (const segment of this.#unsaved.keys()) {
      this.#disk.appendFile(`${this.#path}/${segment}`).close()
      this.#listed.add(segment)
    }
    for (const segment of this.#listed)
      await this.#duplicate(`${logPath}/${segmentName(segment)}`, `${this.#path}/${segment}${KEPT}`)
    await syncDirectory(this.#disk, this.#path)
  }

  /** Undoes `keepAll`. A segment that is not expected any more has been released since. */
  async restoreKept(logPath: string): Promise<void> {
    for (const name of this.#disk.list(this.#path).filter((each) => each.includes(KEPT))) {
      const segment = Number.parseInt(name, 10)
      if (this.#listed.has(segment) && name.endsWith(KEPT))
        await this.#duplicate(`${this.#path}/${name}`, `${logPath}/${segmentName(segment)}`)
      await syncDirectory(this.#disk, logPath)
      this.#disk.remove(`${this.#path}/${name}`)
    }
  }

  /** The log may be on a volume of its own, where a link fails. */
  async #duplicate(from: string, to: string): Promise<void> {
    const disk = this.#disk
    if (!disk.exists(to) && !attemptOnDisk(() => disk.link(from, to))) await writeWhole(disk, to, readWhole(disk, from))
  }

  #encode(segment: number, { generation, syncedBytes }: SyncedPart): Buffer {
    const bytes = Buffer.alloc(RECORD_BYTES)
    bytes.writeUInt32BE(generation, 0)
    bytes.writeUInt32BE(syncedBytes, 4)
    bytes.writeUInt32BE(crc32(bytes.subarray(0, 8), crc32(Buffer.from(`${this.owner} ${segment}`))), 8)
    return bytes
  }

  /** Returns true if no start will expect the segment. Otherwise it works towards that, and then calls `done`. */
  withdraw(segment: number, done: () => void): boolean {
    const path = `${this.#path}/${segment}`
    this.#unsaved.delete(segment)
    if (this.#listed.has(segment)) {
      if (!attemptOnDisk(() => this.#disk.exists(path) && this.#disk.remove(path))) return false
      this.#listed.delete(segment)
      removeQuietly(this.#disk, path + KEPT)
    } else if (this.#leaving.get(segment) !== null) return !this.#leaving.has(segment)
    const sync = {}
    this.#leaving.set(segment, sync)
    this.#disk.syncDirectory(this.#path, (error) => {
      if (this.#leaving.get(segment) !== sync) return
      if (error !== null) return void this.#leaving.set(segment, null)
      this.#leaving.delete(segment)
      done()
    })
    return false
  }
}
