// Tells a state file or the metadata log from an intact copy that is older or another node's. For each, the folder
// `checksums` has an empty file named NAME@LENGTH-CRC, which describes the bytes that the file must begin with.
//
// INVARIANT: a checksum is recorded once its bytes are durable, and its removal is durable before they are replaced.
// After a crash it is therefore right or absent.
//
// Releases before 0.6.0 ignore the folder, but rewrite the identity at every start. The checksums thus count only while
// that of the identity matches (../wiring/review-state-files.ts).
import { type Disk, attemptOnDisk, syncDirectory } from "../../runtime/disk.ts"
import { type Buffer, crc32 } from "../../runtime/pure.ts"

export const CHECKSUMS = "checksums"
export const NOT_LAST_WRITTEN = "is not what this node wrote last"

export class StateChecksum {
  readonly #disk: Disk
  readonly #folder: string
  readonly #prefix: string
  #length = 0
  #crc = 0

  constructor(disk: Disk, directory: string, name: string) {
    this.#disk = disk
    this.#folder = `${directory}/${CHECKSUMS}`
    this.#prefix = `${name}@`
  }

  /** Returns null if nothing is recorded. */
  matches(bytes: Buffer): boolean | null {
    const names = this.#names()
    if (names.length === 0) return null
    return names.some((name) => {
      const [length = 0, crc] = name.slice(this.#prefix.length).split("-").map(Number)
      return length <= bytes.length && crc32(bytes.subarray(0, length)) === crc
    })
  }

  /** Resolves once the file may be replaced. Rejects with DiskError. */
  async withdraw(): Promise<void> {
    for (const name of this.#names()) this.#disk.remove(`${this.#folder}/${name}`)
    if (this.#disk.exists(this.#folder)) await syncDirectory(this.#disk, this.#folder)
  }

  /** Takes the whole file. A disk error only leaves it unprotected until its next change. */
  record(bytes: Buffer): void {
    this.resume(bytes)
    this.#save()
  }

  /** Prepares for `extend`. The bytes need not be durable yet. */
  resume(bytes: Buffer): void {
    this.#length = bytes.length
    this.#crc = crc32(bytes)
  }

  /** Takes the bytes that have been appended. */
  extend(bytes: Buffer): void {
    this.#length += bytes.length
    this.#crc = crc32(bytes, this.#crc)
    this.#save()
  }

  #save(): void {
    const name = `${this.#prefix}${this.#length}-${this.#crc}`
    attemptOnDisk(() => {
      const names = this.#names()
      if (!this.#disk.exists(this.#folder)) this.#disk.makeDirectory(this.#folder)
      if (!names.includes(name)) this.#disk.appendFile(`${this.#folder}/${name}`).close()
      for (const old of names) if (old !== name) this.#disk.remove(`${this.#folder}/${old}`)
    })
  }

  #names(): string[] {
    const all = this.#disk.exists(this.#folder) ? this.#disk.list(this.#folder) : []
    return all.filter((name) => name.startsWith(this.#prefix))
  }
}
