// Shows how far the manifest has come, so that a start recognizes an older copy of it. The witness is an empty file named
// `manifest-SEQUENCE-NEXTNUMBER-DURABLESEGMENT`, which is renamed after each change.
//
// INVARIANT: the witness describes a manifest that was durable. It needs no sync, because a crash can only leave it
// behind. Release 0.5.0 keeps both it and the manifest's sequence number, and earlier ones remove its folder.
//
// Drawback: a manifest that is put back together with its witness looks current.
import { type Disk, attemptOnDisk } from "../../runtime/disk.ts"

export interface ManifestProgress {
  readonly sequence: number
  readonly nextNumber: number
  readonly durableSegment: number
}

export class ManifestWitness {
  /** What the witness showed at startup. */
  readonly found: ManifestProgress = { sequence: 0, nextNumber: 0, durableSegment: 0 }
  readonly #disk: Disk
  readonly #folder: string
  #path: string | null = null

  constructor(disk: Disk, folder: string) {
    this.#disk = disk
    this.#folder = folder
    for (const name of disk.exists(folder) ? disk.list(folder) : []) {
      const [, sequence = 0, nextNumber = 0, durableSegment = 0] =
        /^manifest-(\d+)-(\d+)-(\d+)$/.exec(name)?.map(Number) ?? []
      if (sequence <= this.found.sequence) continue
      this.found = { sequence, nextNumber, durableSegment }
      this.#path = `${folder}/${name}`
    }
  }

  /** After a disk error, the witness stays behind until the next change. */
  advance({ sequence, nextNumber, durableSegment }: ManifestProgress): void {
    const path = `${this.#folder}/manifest-${sequence}-${nextNumber}-${durableSegment}`
    if (sequence === 0 || path === this.#path) return
    attemptOnDisk(() => {
      if (this.#path !== null && this.#disk.exists(this.#path)) this.#disk.rename(this.#path, path)
      else this.#disk.appendFile(path).close()
      this.#path = path
    })
  }
}
