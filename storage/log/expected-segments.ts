// Remembers, outside the commit log's directory, which segments have synced records that are still needed. A start that
// misses one of them knows that data is lost, while the log of a drained node may be removed.
//
// Each such segment has an empty file, named by its number. The folder lies among those of the tables, where releases
// before 0.5.0 remove it as an orphan, so it is never out of date after a downgrade.
//
// INVARIANT: a segment is released only after the removal of its file is durable.
//
// Drawback: a new file is not synced. A power loss that takes both it and the segment goes unnoticed.
import { type Disk, DiskError } from "../../runtime/disk.ts"

export class ExpectedSegments {
  readonly #disk: Disk
  readonly #path: string
  readonly #listed: Set<number>
  /** The segments whose files were removed, each with the sync that makes this durable. It is null after a failure. */
  readonly #leaving = new Map<number, object | null>()

  /** REQUIRES: the folder exists, and is synced. */
  constructor(disk: Disk, path: string) {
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

  /** After a disk error, the segment's next sync tries again. */
  add(segment: number): void {
    if (this.#listed.has(segment)) return
    if (attempt(() => this.#disk.appendFile(`${this.#path}/${segment}`).close())) this.#listed.add(segment)
  }

  /** Returns true if no start will expect the segment. Otherwise it works towards that, and then calls `done`. */
  withdraw(segment: number, done: () => void): boolean {
    const path = `${this.#path}/${segment}`
    if (this.#listed.has(segment)) {
      if (!attempt(() => this.#disk.exists(path) && this.#disk.remove(path))) return false
      this.#listed.delete(segment)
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

function attempt(work: () => unknown): boolean {
  try {
    work()
    return true
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return false
  }
}
