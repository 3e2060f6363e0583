// Presents the chunks of a backup as the files of a backup directory, through a cache of fixed size.
import { hash } from "node:crypto"
import { setImmediate } from "node:timers/promises"
import { partsOf } from "../../../node/admin/backup-manifest.ts"
import type { Disk, ReadFile } from "../../../runtime/disk.ts"
import { sstablePath } from "../../../storage/directory/data-directory.ts"
import { type SnapshotPart, checkBlocks } from "../../../storage/snapshot-rows.ts"
import { type BlockingRead, DamagedChunkError, withBlockingReads } from "./blocking-reads.ts"
import { type BackupFile, CHUNK_BYTES, hashOfKey } from "./format.ts"
import type { S3Location } from "./location.ts"
import type { ByteRange } from "./object-store.ts"
import type { DamagedReplica } from "../../../node/admin/backup-gaps.ts"
import { CorruptFileError } from "../../../storage/directory/errors.ts"
import { damagedReplica } from "../damaged-replicas.ts"

/** The directory of `storedDisk` that has the backup. */
export const ROOT = "backup"
const CACHE_BYTES = 64 << 20
/** A merge reads many files in turn, so it caches pages that are much smaller than chunks. */
const MERGE_PAGE_BYTES = 1 << 20

/** REQUIRES: `pageBytes` divides CHUNK_BYTES. */
export function storedDisk(
  read: BlockingRead,
  files: readonly BackupFile[],
  keys: readonly string[],
  pageBytes = MERGE_PAGE_BYTES,
): Pick<Disk, "readFile"> {
  const byPath = new Map(files.map((file) => [sstablePath(partOf(file).folder, file.sstable.number), file]))
  const readPage = cached(read, pageBytes)
  const readFile = (path: string): ReadFile => {
    const { sstable, chunks } = byPath.get(path) as BackupFile
    const readNow = (into: Uint8Array, start: number): number => {
      let at = start
      while (at < Math.min(sstable.bytes, start + into.length)) {
        const chunk = chunks[Math.floor(at / CHUNK_BYTES)] as BackupFile["chunks"][number]
        const pageAt = at - (at % pageBytes) - chunk.at
        const page = readPage(keys[chunk.index] as string, {
          at: pageAt,
          bytes: Math.min(pageBytes, chunk.bytes - pageAt),
        })
        at += page.copy(into, at - start, at % pageBytes)
      }
      return at - start
    }
    return { size: sstable.bytes, readNow, read: (into, at, done) => done(null, readNow(into, at)), close: () => {} }
  }
  return { readFile }
}

export interface DamagedFile {
  readonly replica: DamagedReplica
  /** False if the file was already damaged on its node. */
  readonly isInBucket: boolean
}

export class DamagedFilesError extends Error {
  readonly files: readonly DamagedFile[]

  constructor(files: readonly DamagedFile[]) {
    super(files.map(({ replica }) => replica.reason).join("\n"))
    this.files = files
  }
}

/** Downloads the files, and rejects with DamagedFilesError if any is damaged. */
export async function verifyFiles(
  location: S3Location,
  files: readonly BackupFile[],
  keys: readonly string[],
): Promise<void> {
  if (files.length === 0) return
  const damaged = await withBlockingReads(location, (read) => checkFiles(read, files, keys))
  if (damaged.length > 0) throw new DamagedFilesError(damaged)
}

/**
 * Checks the SHA-256 of every chunk, which detects damage in the bucket, and the checksum of every SSTable block, which
 * detects a file that was already damaged on its node.
 */
export async function checkFiles(
  read: BlockingRead,
  files: readonly BackupFile[],
  keys: readonly string[],
): Promise<DamagedFile[]> {
  const damaged: DamagedFile[] = []
  const checked = new Set<string>()
  const readChunk = (key: string, { bytes }: ByteRange): Buffer => {
    const chunk = read(key, { at: 0, bytes })
    if (hash("sha256", chunk) !== hashOfKey(key))
      throw new DamagedChunkError(`The object ${key} is damaged. Delete it, so that later backups do not reuse it`)
    checked.add(key)
    return chunk
  }
  const disk = storedDisk(readChunk, files, keys, CHUNK_BYTES)
  for (const file of files) {
    try {
      checkBlocks(disk, [partOf(file)])
      for (const chunk of file.chunks) {
        const key = keys[chunk.index] as string
        if (!checked.has(key)) readChunk(key, chunk)
      }
    } catch (error) {
      if (!(error instanceof DamagedChunkError || error instanceof CorruptFileError)) throw error
      damaged.push({
        replica: damagedReplica(file.hostId, file.info, error),
        isInBucket: error instanceof DamagedChunkError,
      })
    }
    // The second of these follows a poll for I/O, which discards the idle connections that the nodes have closed.
    await setImmediate()
    await setImmediate()
  }
  return damaged
}

function partOf({ hostId, info, sstable }: BackupFile): SnapshotPart {
  return partsOf(ROOT, [{ hostId, tables: [{ ...info, sstables: [sstable] }] }])[0] as SnapshotPart
}

/** Adds an LRU cache that reuses its buffers. */
function cached(read: BlockingRead, pageBytes: number): BlockingRead {
  const pages = new Map<string, Buffer>()
  const freePage = (): Buffer => {
    if (pages.size * pageBytes < CACHE_BYTES) return Buffer.allocUnsafeSlow(pageBytes)
    const [oldest, page] = pages.entries().next().value as [string, Buffer]
    pages.delete(oldest)
    return page
  }
  return (key, range) => {
    const name = `${key} ${range.at}`
    let page = pages.get(name)
    if (page === undefined) read(key, range).copy((page = freePage()))
    pages.delete(name)
    pages.set(name, page)
    return page.subarray(0, range.bytes)
  }
}
