// The hints stored for one peer: a sequence of files, the last of which is open for appending.
import type { Epoch } from "../../data/schema/schema.ts"
import { type AppendFile, type Disk, attemptOnDisk, syncDirectory, syncFile } from "../../runtime/disk.ts"
import { DiskError } from "../../runtime/disk.ts"
import type { NodeId } from "../../runtime/network.ts"
import { assert } from "../../runtime/pure.ts"
import { ByteWriter } from "../../data/support/bytes.ts"
import { HINT_HEADER_SIZE, type HintRecord, encodeHint, encodeHintHeader, encodeSyncMark } from "./hint-file.ts"

export interface HintFile {
  readonly path: string
  readonly createdAtMicros: number
  /** Whether the file comes from an earlier process and has sync marks, so that its unsynced end may be torn. */
  readonly mayHaveGaps: boolean
  /** Excludes the sync marks that this process has written. */
  size: number
  /** The offset up to which the peer has responded to the file's hints. */
  deliveredTo: number
  /** The hints before `deliveredTo` that failed and must be retried. */
  refused: HintRecord[]
}

interface OpenHints {
  readonly file: AppendFile
  readonly hintFile: HintFile
  /** False after a failed write or sync, and once the file is closed. */
  takesMarks: boolean
}

export class PeerHints {
  readonly node: NodeId
  /** The closed files, oldest first. The open file is not included. */
  readonly sealed: HintFile[] = []
  /** The total size of all files and the buffer. */
  bytes = 0
  isDelivering = false
  /**
   * When the peer last responded to a hint. The hint window is measured from this time or from the creation of the
   * oldest file, whichever is later.
   */
  heardAtMicros = -Infinity
  /** Delivery is paused until this time. The pause, `pauseMs`, doubles while hints keep failing. */
  pausedUntilMs = 0
  pauseMs = 0
  /** The number of hints that the peer rejected permanently. */
  rejectedCount = 0
  /** The disk error code of the last write, or null if it succeeded. */
  lastErrorCode: string | null = null
  readonly #disk: Disk
  readonly #directory: string
  readonly #fileBytes: number
  #sequence = 1
  /** Whether everything written is durable or covered by a sync that `synced` has already started. */
  #isCovered = true
  /** The latest sync that `synced` started. It resolves only after the earlier ones. */
  #syncing: Promise<void> = Promise.resolve()
  /** The syncs of the files sealed since the last call of `synced`. */
  #sealing: Promise<void> = Promise.resolve()
  #open: OpenHints | null = null
  readonly #buffer = new ByteWriter(4096)

  /** A file is sealed when it reaches `fileBytes`. */
  constructor(disk: Disk, directory: string, node: NodeId, fileBytes: number) {
    this.#fileBytes = fileBytes
    this.#disk = disk
    this.#directory = directory
    this.node = node
  }

  get isEmpty(): boolean {
    return this.sealed.length === 0 && this.#open === null && this.#buffer.length === 0
  }

  /** The creation time of the oldest file in microseconds since 1970, or Infinity if there is none. */
  get oldestMicros(): number {
    return this.sealed[0]?.createdAtMicros ?? this.#open?.hintFile.createdAtMicros ?? Infinity
  }

  /** The creation time of the newest file in microseconds since 1970, or -Infinity if there is none. */
  get newestMicros(): number {
    return this.#open?.hintFile.createdAtMicros ?? this.sealed.at(-1)?.createdAtMicros ?? -Infinity
  }
  get fileCount(): number {
    return this.sealed.length + (this.#open === null ? 0 : 1)
  }

  /** Takes over a file left by an earlier process. */
  adopt(file: HintFile, sequence: number): void {
    this.sealed.push(file)
    this.bytes += file.size
    this.#sequence = Math.max(this.#sequence, sequence + 1)
  }

  append(mutation: Buffer, createdEpoch: Epoch, writtenAtSeconds: number): void {
    const record = encodeHint(mutation, createdEpoch, writtenAtSeconds)
    this.#buffer.bytes(record)
    this.bytes += record.length
  }

  /** Appends the buffered hints to the open file. Throws DiskError, in which case they are lost. */
  writeOut(nowMicros: number): void {
    if (this.#buffer.length === 0) return
    try {
      const open = this.#open ?? this.#create(nowMicros)
      open.file.write(this.#buffer.view())
      this.#isCovered = false
      open.hintFile.size += this.#buffer.length
      this.lastErrorCode = null
      if (open.file.size >= this.#fileBytes) this.seal()
    } catch (error) {
      if (error instanceof DiskError) this.bytes -= this.#buffer.length
      // The write may have left a partial record, which would hide any later ones. Stop appending to this file.
      if (this.#open !== null) this.#open.takesMarks = false
      if (this.#open?.hintFile.size === HINT_HEADER_SIZE) this.#discard(this.#open)
      else this.seal()
      throw error
    } finally {
      this.#buffer.reset()
    }
  }

  /**
   * Removes a file that contains no complete hint. Otherwise a full disk would leave one behind for every failed write.
   */
  #discard({ file, hintFile }: OpenHints): void {
    this.#open = null
    this.bytes -= hintFile.size
    file.close()
    this.#removeQuietly(hintFile.path)
  }

  /** Removes a file and ignores disk errors. A leftover file is harmless: the next start finds no hints in it. */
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
    // Do not wait for the sync: hints are best effort, and callers that need durability use `synced`.
    const syncing = this.#syncAndMark(open).finally(() => close(open))
    syncing.catch(() => undefined)
    this.#sealing = this.#sealing.then(() => syncing)
    this.#sealing.catch(() => undefined)
    this.sealed.push(open.hintFile)
  }

  /** Resolves when the hints written so far and their files' directory entries are durable. Rejects with DiskError. */
  async synced(): Promise<void> {
    if (!this.#isCovered) {
      this.#isCovered = true
      // An earlier sync that is still running may be the one that covers the caller's hints.
      this.#syncing = Promise.all([this.#syncing, this.#sync()]).then(
        () => undefined,
        (error: unknown) => {
          this.#isCovered = false
          this.#syncing = Promise.resolve()
          throw error
        },
      )
    }
    await this.#syncing
  }

  async #sync(): Promise<void> {
    const sealing = this.#sealing
    this.#sealing = Promise.resolve()
    // Start the open file's sync before any await, during which the file could be sealed.
    await Promise.all([sealing, this.#open === null ? null : this.#syncAndMark(this.#open)])
    await syncDirectory(this.#disk, this.#directory)
  }

  async #syncAndMark(open: OpenHints): Promise<void> {
    const { file } = open
    const syncedBytes = file.size
    try {
      await syncFile(file)
    } catch (error) {
      this.#abandon(open)
      throw error
    }
    // The hints are durable even if their mark cannot be written.
    if (open.takesMarks && !attemptOnDisk(() => file.write(encodeSyncMark(file.size, syncedBytes)))) this.#abandon(open)
  }

  /** Ends a file that may have a gap on the disk, which would hide every later hint. */
  #abandon(open: OpenHints): void {
    open.takesMarks = false
    if (this.#open === open) this.seal()
  }

  /** Deletes a sealed file. Throws DiskError; the file is then delivered again after a restart, which is harmless. */
  remove(file: HintFile): void {
    this.forget(file)
    this.#disk.remove(file.path)
  }

  /** Quarantines a damaged file by giving it a name that startup ignores. Throws DiskError. */
  quarantine(file: HintFile): void {
    this.forget(file)
    this.#disk.rename(file.path, `${file.path}.damaged`)
  }

  forget(file: HintFile): void {
    const index = this.sealed.indexOf(file)
    assert(index >= 0, "a hint file is released only once")
    this.sealed.splice(index, 1)
    this.bytes -= file.size
  }

  /** Appends a permanently rejected hint to a file for operators to inspect, and returns its path. Throws DiskError. */
  storeRejected(hint: HintRecord, nowMicros: number): string {
    this.rejectedCount++
    const path = `${this.#directory}/${this.node}.refused`
    const file = this.#disk.appendFile(path)
    try {
      if (file.size === 0) file.write(encodeHintHeader({ node: this.node, createdAtMicros: nowMicros }))
      file.write(encodeHint(hint.mutation, hint.createdEpoch, hint.writtenAtSeconds))
    } finally {
      file.close()
    }
    return path
  }

  close(): void {
    if (this.#open !== null) close(this.#open)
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
      takesMarks: true,
      hintFile: {
        path,
        createdAtMicros: nowMicros,
        mayHaveGaps: false,
        size: file.size,
        deliveredTo: HINT_HEADER_SIZE,
        refused: [],
      },
    }
    return this.#open
  }
}

function close(open: OpenHints): void {
  open.takesMarks = false
  open.file.close()
}

export function hintFileName(node: NodeId, sequence: number): string {
  return `${node}-${String(sequence).padStart(8, "0")}.hints`
}

/** Returns null if the name is not that of a hint file. */
export function parseHintFileName(name: string): { readonly node: NodeId; readonly sequence: number } | null {
  const match = /^(\d+)-(\d{8})\.hints$/.exec(name)
  return match === null ? null : { node: Number(match[1]), sequence: Number(match[2]) }
}
