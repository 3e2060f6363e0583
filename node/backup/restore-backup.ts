// Brings a backup into a new cluster of any size, through one of its nodes.
//
// 1. Every file is read once, so that a damaged backup changes nothing.
// 2. The cluster gets the tables (controls/restore-controls.ts).
// 3. What each SSTable says is written at consistency ALL with its own timestamps, deletions and expiry. That is idempotent: the
//    replicas' copies merge, and a restore that was interrupted is run again.
// 4. The cluster gets views and roles. Views are built from their tables.
import { resolveTable } from "../../data/resolve-schema.ts"
import type { RowMutation } from "../../data/row-parts.ts"
import { RealDisk } from "../../runtime/real/real-disk.ts"
import { mutationsOf } from "../../storage/snapshot-rows.ts"
import { type Parameters, type Target, askNode } from "../nodetool/ask.ts"
import { type BackupManifest, partsOf, readManifest } from "./backup-manifest.ts"

/** Every node takes mutations of this size, whatever its commit log's segments are. */
const MUTATION_BYTES = 512 * 1024
const REQUEST_BYTES = 128 * 1024

export interface RestoreResult {
  /** Each copy counts. */
  readonly rows: number
  readonly manifest: BackupManifest
}

/** `replicationFactor`: of every keyspace; null: as it was. Throws an Error for the user. */
export async function restoreBackup(target: Target, directory: string, replicationFactor: string | null): Promise<RestoreResult> {
  const manifest = readManifest(directory)
  let rows = 0
  for (const { items } of mutationsIn(directory, manifest)) rows += items
  const factor: Parameters = replicationFactor === null ? [] : [["replication-factor", replicationFactor]]
  const definitions = Buffer.from(JSON.stringify({ schema: manifest.schema, roles: manifest.roles }))
  await askNode(target, "restoretables", factor, definitions)
  for (const body of inRequests(mutationsIn(directory, manifest))) await askNode(target, "restorerows", [], body)
  await askNode(target, "restorerest", factor, definitions)
  return { rows, manifest }
}

function* mutationsIn(directory: string, { nodes }: BackupManifest): Generator<RowMutation> {
  const disk = new RealDisk()
  for (const { folder, info } of partsOf(directory, nodes)) yield* mutationsOf(disk, folder, info, resolveTable(info.table), MUTATION_BYTES)
}

function* inRequests(mutations: Iterable<RowMutation>): Generator<Buffer> {
  const gathered: Buffer[] = []
  let bytes = 0
  for (const { mutation } of mutations) {
    gathered.push(Buffer.from(mutation))
    bytes += mutation.length
    if (bytes < REQUEST_BYTES) continue
    yield Buffer.concat(gathered.splice(0))
    bytes = 0
  }
  if (bytes > 0) yield Buffer.concat(gathered)
}
