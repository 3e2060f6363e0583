// The hints kept for one peer: a row of files, of which the last is being written.
import type { Epoch } from "../../data/schema.ts"
import type { AppendFile, Disk } from "../../runtime/disk.ts"
import { DiskError } from "../../runtime/disk.ts"
import type { NodeId } from "../../runtime/network.ts"
import { assert } from "../../runtime/pure.ts"
import { ByteWriter } from "../../data/bytes.ts"
import { HINT_HEADER_SIZE, type HintRecord, encodeHint, encodeHintHeader } from "./hint-file.ts"

export interface HintFile {
  readonly path: string
  readonly createdAtMicros: number
  size: number
  /** The peer has answered everything before. */
  deliveredTo: number
  /** What it refused of that, to be tried again. */
  refused: HintRecord[]
}

interface OpenHints {
  readonly file: AppendFile
  readonly hintFile: HintFile
}

export class PeerHints {
  readonly node: NodeId
  /** Oldest first; the open one is not among them. */
  readonly sealed: HintFile[] = []
  /** In all files and the buffer. */
  bytes = 0
  isDelivering = false
  /** When the peer last answered a hint. Before the first answer the age of the oldest hint tells how long it has been away. */
  heardAtMicros = -Infinity
  /** Until then nothing is delivered, and how long it will be the next time: doubles while something is refused. */
  pausedUntilMs = 0
  pauseMs = 0
  /** Hints that it never will take. */
  setAsideCount = 0
  /** The code with which the disk refused the last ones; null: it took them. */
  lostBy: string | null = null
  readonly #disk: Disk
  readonly #directory: string
  readonly #fileBytes: number
  #sequence = 1
  /** Everything written is on the disk, or a sync that will say so has begun. */
  #isSynced = true
  /** Syncs of files that were closed since. */
  #sealing: Promise<void> = Promise.resolve()
  #open: OpenHints | null = null
  readonly #buffer = new ByteWriter(4096)

  /** A file is sealed when it has `fileBytes`. */
  constructor(disk: Disk, directory: string, node: NodeId, fileBytes: number) {
    this.#fileBytes = fileBytes
    this.#disk = disk
    this.#directory = directory
    this.node = node
  }

  get isEmpty(): boolean {
    return this.sealed.length === 0 && this.#open === null && this.#buffer.length === 0
  }

  /** Microseconds since 1970; Infinity when there is none. */
  get oldestMicros(): number {
    return this.sealed[0]?.createdAtMicros ?? this.#open?.hintFile.createdAtMicros ?? Infinity
  }

  /** As `oldestMicros`, of the last file. */
  get newestMicros(): number {
    return this.#open?.hintFile.createdAtMicros ?? this.sealed.at(-1)?.createdAtMicros ?? -Infinity
  }
  get fileCount(): number {
    return this.sealed.length + (this.#open === null ? 0 : 1)
  }

  /** A file of an earlier process. */
  adopt(file: HintFile, sequence: number): void {
    this.sealed.push(file)
    this.bytes += file.size
    this.#sequence = Math.max(this.#sequence, sequence + 1)
  }

  append(mutation: Buffer, madeAt: Epoch, writtenAtSeconds: number): void {
    const record = encodeHint(mutation, madeAt, writtenAtSeconds)
    this.#buffer.bytes(record)
    this.bytes += record.length
  }

  /** Throws DiskError; what could not be written is lost then. */
  writeOut(nowMicros: number): void {
    if (this.#buffer.length === 0) return
    try {
      const open = this.#open ?? this.#create(nowMicros)
      open.file.write(this.#buffer.view())
      this.#isSynced = false
      open.hintFile.size = open.file.size
      this.lostBy = null
      if (open.file.size >= this.#fileBytes) this.seal()
    } catch (error) {
      if (error instanceof DiskError) this.bytes -= this.#buffer.length
      // A part may have been written: what comes next must not stand behind it.
      if (this.#open?.hintFile.size === HINT_HEADER_SIZE) this.#discard(this.#open)
      else this.seal()
      throw error
    } finally {
      this.#buffer.reset()
    }
  }

  /** Removes a file that has no whole hint. A full disk would leave one for each turn otherwise. */
  #discard({ file, hintFile }: OpenHints): void {
    this.#open = null
    this.bytes -= hintFile.size
    file.close()
    this.#removeQuietly(hintFile.path)
  }

  /** What cannot be removed stays until the next start, which finds nothing in it. */
  #removeQuietly(path: string): void {
    try {
      this.#disk.remove(path)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
    }
  }

  /** Closes the file being written, so that it can be delivered. */
  seal(): void {
    const open = this.#open
    if (open === null) return
    this.#open = null
    // Not waited for: a hint is an acknowledged write's second chance, not its proof.
    const syncing = syncOf(open.file).finally(() => open.file.close())
    syncing.catch(() => undefined)
    this.#sealing = this.#sealing.then(() => syncing)
    this.#sealing.catch(() => undefined)
    this.sealed.push(open.hintFile)
  }

  /** Resolves when everything written so far is on the disk, under its name. Rejects with DiskError. */
  async synced(): Promise<void> {
    if (this.#isSynced) return
    this.#isSynced = true
    const sealing = this.#sealing
    this.#sealing = Promise.resolve()
    try {
      await sealing
      if (this.#open !== null) await syncOf(this.#open.file)
      await new Promise<void>((resolve, reject) => {
        this.#disk.syncDirectory(this.#directory, (error) => (error === null ? resolve() : reject(error)))
      })
    } catch (error) {
      this.#isSynced = false
      throw error
    }
  }

  /** Throws DiskError: then the file is delivered once more after a restart, which changes nothing. */
  remove(file: HintFile): void {
    this.forget(file)
    this.#disk.remove(file.path)
  }

  /** Leaves the file aside, under a name that no start looks for. Throws DiskError. */
  leaveAside(file: HintFile): void {
    this.forget(file)
    this.#disk.rename(file.path, `${file.path}.damaged`)
  }

  forget(file: HintFile): void {
    const index = this.sealed.indexOf(file)
    assert(index >= 0, "a hint file is done with once")
    this.sealed.splice(index, 1)
    this.bytes -= file.size
  }

  /** Keeps a hint that the peer never will take, for whoever wants to look at it. Returns where. Throws DiskError. */
  setAside(hint: HintRecord, nowMicros: number): string {
    this.setAsideCount++
    const path = `${this.#directory}/${this.node}.refused`
    const file = this.#disk.appendFile(path)
    try {
      if (file.size === 0) file.write(encodeHintHeader({ node: this.node, createdAtMicros: nowMicros }))
      file.write(encodeHint(hint.mutation, hint.madeAt, hint.writtenAtSeconds))
    } finally {
      file.close()
    }
    return path
  }

  close(): void {
    this.#open?.file.close()
    this.#open = null
  }

  #create(nowMicros: number): OpenHints {
    const path = `${this.#directory}/${hintFileName(this.node, this.#sequence++)}`
    const file = this.#disk.appendFile(path)
    try {
      file.write(encodeHintHeader({ node: this.node, createdAtMicros: nowMicros }))
    } catch (error) {
      file.close()
      this.#removeQuietly(path)
      throw error
    }
    this.bytes += HINT_HEADER_SIZE
    this.#open = {
      file,
      hintFile: { path, createdAtMicros: nowMicros, size: file.size, deliveredTo: HINT_HEADER_SIZE, refused: [] },
    }
    return this.#open
  }
}

function syncOf(file: AppendFile): Promise<void> {
  return new Promise((resolve, reject) => {
    file.sync((error) => (error === null ? resolve() : reject(error)))
  })
}

export function hintFileName(node: NodeId, sequence: number): string {
  return `${node}-${String(sequence).padStart(8, "0")}.hints`
}

/** Null for a file that is none of ours. */
export function parseHintFileName(name: string): { readonly node: NodeId; readonly sequence: number } | null {
  const match = /^(\d+)-(\d{8})\.hints$/.exec(name)
  return match === null ? null : { node: Number(match[1]), sequence: Number(match[2]) }
}
