// Shows how far the manifest has come, so that a start recognizes an older copy of it. The witness is a record
// (number-record.ts) of a ManifestProgress, which is overwritten after each change.
//
// INVARIANT: the witness describes a manifest that was durable. It needs no sync, because a crash can only leave it
// behind.
//
// A manifest may be put back together with this witness, so the one outside the store (store-witness.ts) counts too.
import { attemptOnDisk } from "../../runtime/disk.ts"
import { readNumbers, writeNumbers } from "./number-record.ts"
import { type DataDirectory, sstableOfName } from "./data-directory.ts"
import type { ManifestProgress, StoreWitness } from "./store-witness.ts"

export class ManifestWitness {
  /** What the witness showed at startup. */
  readonly found: ManifestProgress
  readonly #directory: DataDirectory
  readonly #path: string
  readonly #outside: StoreWitness

  constructor(directory: DataDirectory, outside: StoreWitness) {
    this.#outside = outside
    this.#directory = directory
    this.#path = `${directory.expectedSegmentsPath}/witness`
    const [sequence = 0, nextNumber = 0, durableSegment = 0] = readNumbers(directory.disk, this.#path, 3) ?? []
    this.found = outside.manifest.sequence > sequence ? outside.manifest : { sequence, nextNumber, durableSegment }
  }

  /**
   * Whether the manifest is an older copy. One without `origin`, whose sequence number is 0, may instead have been
   * restored with the whole directory and used by the release that wrote it, which has then removed the newer SSTables.
   */
  isAheadOf(sequence: number, nextNumber: number): boolean {
    if (sequence >= this.found.sequence) return false
    if (sequence > 0 || this.#outside.manifest.sequence > 0) return true
    const { disk, tablesPath } = this.#directory
    return disk
      .list(tablesPath)
      .filter((name) => /^\d+$/.test(name))
      .flatMap((name) => disk.list(`${tablesPath}/${name}`).map(sstableOfName))
      .some((number) => number !== null && number >= nextNumber && number < this.found.nextNumber)
  }

  /** After a disk error, the witness stays behind until the next change. */
  advance({ sequence, nextNumber, durableSegment }: ManifestProgress): void {
    attemptOnDisk(() => writeNumbers(this.#directory.disk, this.#path, [sequence, nextNumber, durableSegment]))
    this.#outside.manifest = { sequence, nextNumber, durableSegment }
    this.#outside.save()
  }
}
