// The format of backups in S3, version 1. SSTables are cut into chunks of 16 MiB, which backups have in common.
//
//   chunks/SHA256.RANDOM         a chunk; each upload has a new name, so a deleted name never returns
//   backups/ID/snapshot.json     SnapshotRecord; written first and deleted first, so it defines whether a backup exists
//   backups/ID/hashes.json       the SHA-256 of each chunk, in the order of `filesOf`
//   backups/ID/finished.json     the key of each chunk, in the same order; written once all are stored and verified
//   backups/ID/failed.json       the reason why the backup will not be resumed; finished.json takes precedence
//   deleting/RANDOM.json         the keys of chunks that a prune may delete at any time (prune.ts)
//   holds/ID.HOST-ID.json        the id and chunks of a backup that is being restored (holds.ts)
//
// ID is an eight-digit sequence number and a random suffix. Each record is {format, sha256, body}, where `sha256` covers
// the JSON text of `body`. Objects with other names are ignored.
//
// The manifest's own format matters only for reading the files. A backup with a later one is still listed, resumed and
// pruned, so a change to the meaning of `gaps` or to the order of `filesOf` needs a new format of the records.
//
// Drawbacks: every replica's copy is stored, and rows are uploaded again after a compaction has rewritten them.
import { hash, randomBytes } from "node:crypto"
import type { BackupManifest } from "../../../node/admin/backup-manifest.ts"
import type { SnapshotInfo, SnapshotSSTable } from "../../../storage/directory/snapshots.ts"
import type { ByteRange, ObjectStore } from "./object-store.ts"

const FORMAT = 1
export const CHUNK_BYTES = 16 << 20

/** Serialized as JSON; property names are part of the format. */
export interface SnapshotRecord {
  readonly clusterId: string
  readonly manifest: BackupManifest
}

/** An SSTable of a backup. */
export interface BackupFile {
  readonly hostId: string
  readonly info: SnapshotInfo
  readonly sstable: SnapshotSSTable
  /** `index` is the chunk's position in hashes.json and finished.json. */
  readonly chunks: readonly (ByteRange & { readonly index: number })[]
}

export function filesOf({ nodes }: BackupManifest): BackupFile[] {
  let index = 0
  const chunksOf = ({ bytes }: SnapshotSSTable): BackupFile["chunks"] =>
    Array.from({ length: Math.ceil(bytes / CHUNK_BYTES) }, (_, n) => ({
      index: index++,
      at: n * CHUNK_BYTES,
      bytes: Math.min(CHUNK_BYTES, bytes - n * CHUNK_BYTES),
    }))
  return nodes.flatMap(({ hostId, tables }) =>
    tables.flatMap((info) => info.sstables.map((sstable) => ({ hostId, info, sstable, chunks: chunksOf(sstable) }))),
  )
}

export function sizeOf(manifest: BackupManifest): number {
  return filesOf(manifest).reduce((sum, { sstable }) => sum + sstable.bytes, 0)
}

/** Returns an id that sorts after `newest`, whatever the clocks say. */
export function idAfter(newest = "0"): string {
  return `${String(Number.parseInt(newest, 10) + 1).padStart(8, "0")}-${randomBytes(6).toString("hex")}`
}

export function recordKey(id: string, name: "snapshot" | "hashes" | "finished" | "failed"): string {
  return `backups/${id}/${name}.json`
}

/** Returns null if the key is not that of a backup's record. */
export function idOfKey(key: string): string | null {
  return /^backups\/(\d{8}-[\da-f]{12})\/\w+\.json$/.exec(key)?.[1] ?? null
}

export function newChunkKey(sha256: string): string {
  return `chunks/${sha256}.${randomBytes(8).toString("hex")}`
}

/** Returns null if the key is not that of a chunk. */
export function hashOfKey(key: string): string | null {
  return /^chunks\/([\da-f]{64})\.[\da-f]{16}$/.exec(key)?.[1] ?? null
}

export function newDeletionKey(): string {
  return `deleting/${randomBytes(8).toString("hex")}.json`
}

/** Reads the deletion lists, by key. */
export async function readDeletionLists(store: ObjectStore): Promise<Map<string, string[]>> {
  const lists = new Map<string, string[]>()
  for await (const { key } of store.list("deleting/"))
    if (/^deleting\/[\da-f]{16}\.json$/.test(key)) lists.set(key, (await readRecord<string[]>(store, key)) ?? [])
  return lists
}

export function writeRecord(store: ObjectStore, key: string, body: unknown): Promise<void> {
  const record = { format: FORMAT, sha256: hash("sha256", JSON.stringify(body)), body }
  return store.put(key, Buffer.from(`${JSON.stringify(record)}\n`))
}

/** Resolves with null if the record is missing. Rejects if it is damaged or has a newer format. */
export async function readRecord<T>(store: ObjectStore, key: string): Promise<T | null> {
  const bytes = await store.get(key)
  if (bytes === null) return null
  const { format, sha256, body = null } = parseObject(bytes.toString())
  if (typeof format === "number" && format > FORMAT)
    throw new Error(`${store.url}${key} has format ${format}; this release reads up to ${FORMAT}`)
  if (sha256 !== hash("sha256", JSON.stringify(body))) throw new Error(`${store.url}${key} is damaged`)
  return body as T
}

function parseObject(text: string): Record<string, unknown> {
  try {
    return { ...JSON.parse(text) }
  } catch {
    return {}
  }
}
