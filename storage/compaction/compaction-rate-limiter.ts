// Limits the throughput of a compaction so that it does not saturate the disk. The compaction runs as a worker job,
// which counts the bytes that it reads and pauses while it is ahead of its rate.
//
// The count, which also serves as the progress report, is in memory shared with the main thread. The main thread uses
// the same memory to adjust the rate as compactions start and end, and to request a stop, because a busy worker thread
// does not receive messages.
import type { Clock } from "../../runtime/clock.ts"
import type { Disk, ReadFile } from "../../runtime/disk.ts"

/** Indexes into the shared memory: KiB read, the stop flag, the rate in KiB per second, and KiB written. */
const READ_KIB = 0
const STOPPED = 1
const RATE_KIB = 2
const WRITTEN_KIB = 3
const INTS = 4
const READ_AHEAD_BYTES = 256 << 10

/** The progress, rate limit and stop flag that a compaction job shares with the main thread. */
export class CompactionControl {
  readonly shared: SharedArrayBuffer
  readonly #ints: Int32Array

  constructor(shared: SharedArrayBuffer = new SharedArrayBuffer(4 * INTS)) {
    this.shared = shared
    this.#ints = new Int32Array(shared)
  }

  get bytesRead(): number {
    return Atomics.load(this.#ints, READ_KIB) * 1024
  }
  set bytesRead(bytes: number) {
    Atomics.store(this.#ints, READ_KIB, Math.ceil(bytes / 1024))
  }
  get bytesWritten(): number {
    return Atomics.load(this.#ints, WRITTEN_KIB) * 1024
  }
  set bytesWritten(bytes: number) {
    Atomics.store(this.#ints, WRITTEN_KIB, Math.floor(bytes / 1024))
  }
  /** The rate limit, or 0 for no limit. */
  get bytesPerSecond(): number {
    return Atomics.load(this.#ints, RATE_KIB) * 1024
  }
  set bytesPerSecond(bytes: number) {
    Atomics.store(this.#ints, RATE_KIB, Math.ceil(bytes / 1024))
  }
  get isStopped(): boolean {
    return Atomics.load(this.#ints, STOPPED) !== 0
  }
  stop(): void {
    Atomics.store(this.#ints, STOPPED, 1)
  }
}

export class CompactionRateLimiter {
  readonly #clock: Clock
  readonly #control: CompactionControl
  #bytes = 0
  /** The state at the last call of `pause`: its time, the bytes read, and the bytes read in excess of the rate. */
  #lastMs: number
  #lastBytes = 0
  #ahead = 0

  constructor(clock: Clock, control: CompactionControl) {
    this.#clock = clock
    this.#control = control
    this.#lastMs = clock.monotonicMs()
  }

  /** Whether so much has been read since the last `pause` that the job should not wait for the end of its batch. */
  get isPauseDue(): boolean {
    return this.#bytes - this.#lastBytes >= READ_AHEAD_BYTES
  }

  /** Wraps the disk so that bytes read through it count against the rate. */
  counting(disk: Disk): Pick<Disk, "readFile"> {
    return { readFile: (path) => this.#countingFile(disk.readFile(path)) }
  }

  /**
   * Publishes the progress and sleeps if the job is ahead of its rate. Call periodically. Throws after a stop request.
   */
  async pause(): Promise<void> {
    this.#control.bytesRead = this.#bytes
    if (this.#control.isStopped) throw new Error("the compaction was stopped")
    const nowMs = this.#clock.monotonicMs()
    const bytesPerMs = this.#control.bytesPerSecond / 1000
    this.#ahead = Math.max(0, this.#ahead + this.#bytes - this.#lastBytes - (nowMs - this.#lastMs) * bytesPerMs)
    this.#lastMs = nowMs
    this.#lastBytes = this.#bytes
    if (bytesPerMs === 0) this.#ahead = 0
    else if (this.#ahead >= bytesPerMs) await this.#clock.sleep(this.#ahead / bytesPerMs)
  }

  /**
   * Wraps a file to count reads and to read ahead. Inputs are read sequentially in blocks of a few KiB, so read-ahead
   * replaces about sixty system calls with one.
   */
  #countingFile(file: ReadFile): ReadFile {
    const ahead = new Uint8Array(READ_AHEAD_BYTES)
    let aheadAt = 0
    let aheadEnd = 0
    let lastEnd = -1
    return {
      size: file.size,
      readNow: (into, at) => {
        const end = Math.min(at + into.length, file.size)
        const isWithin = at >= aheadAt && end <= aheadEnd
        // Non-sequential reads, such as those of the index and the footer, bypass the read-ahead buffer.
        if (!isWithin && ((at !== aheadEnd && at !== lastEnd) || into.length > READ_AHEAD_BYTES)) {
          lastEnd = end
          this.#bytes += end - at
          return file.readNow(into, at)
        }
        if (!isWithin) {
          const count = file.readNow(ahead, at)
          this.#bytes += count
          aheadAt = at
          aheadEnd = at + count
        }
        const count = Math.min(end, aheadEnd) - at
        into.set(ahead.subarray(at - aheadAt, at - aheadAt + count))
        return count
      },
      read: (into, at, done) => {
        this.#bytes += into.length
        file.read(into, at, done)
      },
      close: () => file.close(),
    }
  }
}
