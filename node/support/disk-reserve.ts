// The disk reserve: a file of filler bytes, which the node shrinks when the disk is full. A full node can therefore
// restart, and apply the commands that free space. Each kind of writer may shrink the file to its own floor:
//
//   writer     examples                                       floor
//   data       commit log, hints, CDC, streams, compactions   FIXED_BYTES plus the unflushed data
//   flush      the snapshot before a DROP, log replay         FIXED_BYTES
//   metadata   locks, state files, the manifest, snapshots    0
//
// INVARIANT: new data is admitted only if the reserve is at the floor for data, or the disk has room for both. Writes
// therefore cannot take the space that was released for a flush or for metadata.
//
// The file shrinks only on a full disk, so a node under steady load writes it once.
// Drawback: another process on the same file system can take the released space.
import { type Disk, DiskError, isDiskFull } from "../../runtime/disk.ts"

export const RESERVE_FILE = "reserve"
/** Room for a second copy of the metadata, its log and the manifest. */
const FIXED_BYTES = 8 << 20
/** The most that one call writes, because it blocks the event loop. */
const MAX_GROWTH_BYTES = 8 << 20
const STEP_BYTES = 64 << 10

export type Writer = "data" | "flush" | "metadata"

export class DiskReserve {
  /** Replaced once the store is open. */
  memtableBytes: () => number = () => 0
  /** The size of the commit log's latest allocation. The memtables can grow by that much without being admitted. */
  logRoomBytes = 0
  readonly #disk: Disk
  readonly #directory: string
  #bytes = 0
  #borrowingFlushes = 0

  constructor(disk: Disk, directory: string) {
    this.#disk = disk
    this.#directory = directory
  }

  /** Call periodically. REQUIRES: the data directory is locked. */
  rebuild(): void {
    try {
      this.#resize(0)
      this.#grow()
    } catch (error) {
      // The next admission meets the same error, and its writer reports it.
      if (!(error instanceof DiskError)) throw error
    }
  }

  /** Throws DiskError ENOSPC if `bytes` of new data would take space that the reserve needs. */
  admit(path: string, bytes: number): void {
    if (!this.#grow()) throw new DiskError("ENOSPC", path, "write")
    const missingBytes = this.#floor("data") - this.#bytes
    if (missingBytes > 0 && this.#disk.freeBytes(this.#directory) < missingBytes + bytes)
      throw new DiskError("ENOSPC", path, "write")
  }

  /** Repeats `work` while it finds the disk full and the writer may release more of the reserve. */
  attempt<T>(writer: Writer, work: () => T): T {
    for (let bytes = STEP_BYTES; ; bytes *= 2) {
      try {
        return work()
      } catch (error) {
        if (!isDiskFull(error) || !this.#release(writer, bytes)) throw error
      }
    }
  }

  /** Like `attempt`, for a worker job. Its size is unknown, so it gets all that the writer may release at once. */
  async attemptJob<T>(writer: Writer, job: () => Promise<T>): Promise<T> {
    try {
      return await job()
    } catch (error) {
      // Other jobs write several files, which their callers remove before they try again.
      if (!isDiskFull(error) || !this.#release(writer, Infinity) || writer !== "flush") throw error
    }
    this.#borrowingFlushes++
    try {
      return await job()
    } finally {
      this.#borrowingFlushes--
    }
  }

  #floor(writer: Writer): number {
    if (writer === "metadata") return 0
    const unflushedBytes = writer === "flush" ? 0 : this.memtableBytes() + this.logRoomBytes
    return FIXED_BYTES + Math.ceil(unflushedBytes / STEP_BYTES) * STEP_BYTES
  }

  /** Takes one step towards the floor for data. Returns false if there is no room for it. */
  #grow(): boolean {
    if (this.#borrowingFlushes > 0) return false
    const wantedBytes = Math.min(this.#floor("data"), this.#bytes + MAX_GROWTH_BYTES)
    return wantedBytes <= this.#bytes || this.#resize(wantedBytes - this.#bytes) >= wantedBytes
  }

  /** Returns false if the reserve is already at the writer's floor. */
  #release(writer: Writer, maxBytes: number): boolean {
    const bytes = Math.min(maxBytes, this.#resize(0) - this.#floor(writer))
    if (bytes > 0) this.#resize(-bytes)
    return bytes > 0
  }

  #resize(byBytes: number): number {
    return (this.#bytes = this.#disk.resizeFiller(`${this.#directory}/${RESERVE_FILE}`, byBytes))
  }
}
