// Restores a backup into a new cluster of any size, through one of its nodes.
//
// 1. Read every file once, so that a damaged backup is detected before anything changes.
// 2. Create the tables (node/admin/restore-controls.ts).
// 3. Write the contents of each SSTable at consistency ALL, keeping the original timestamps, deletions and expiry
//    times. This is idempotent: the replicas' copies merge, and an interrupted restore can be run again.
// 4. Create the views and roles. Views are built from their base tables and then verified.
import { dialectConflict } from "../../data/dialect-conflict.ts"
import { DEFAULT_DIALECT } from "../../data/dialect.ts"
import { setTimeout } from "node:timers/promises"
import { type RequiredRelease, requiredRelease } from "../../coordinator/cluster/required-release.ts"
import type { JobStatus } from "../../coordinator/views/jobs/job-status.ts"
import { resolveTable } from "../../data/resolve-schema.ts"
import type { RowMutation } from "../../data/row-parts.ts"
import { isHiddenView } from "../../data/shown-table.ts"
import { parseToken } from "../../data/token.ts"
import type { Token } from "../../data/topology.ts"
import { isImmediate } from "../../data/view-maintenance.ts"
import { RealDisk } from "../../runtime/real/real-disk.ts"
import { mutationsOf } from "../../storage/snapshot-rows.ts"
import { type Parameters, type Target, askNode } from "../../node/admin/admin-client.ts"
import { type BackupManifest, partsOf, readManifest } from "../../node/admin/backup-manifest.ts"
import { FEATURE_LEVEL } from "../../coordinator/cluster/features.ts"

/** The size at which rows are split into mutations. Any node accepts it, regardless of its commit log segment size. */
const MUTATION_BYTES = 512 * 1024
const REQUEST_BYTES = 128 * 1024
const POLL_MS = 100

export interface RestoreResult {
  /** The number of rows written, counting each replica's copy separately. */
  readonly rows: number
  readonly manifest: BackupManifest
}

/**
 * Restores the backup in `directory`. `replicationFactor` overrides the factor of every keyspace; null keeps the
 * factors in the backup. Throws an Error whose message is meant for the user.
 */
export async function restoreBackup(
  target: Target,
  directory: string,
  replicationFactor: string | null,
): Promise<RestoreResult> {
  const manifest = readManifest(directory)
  let rows = 0
  for (const { items } of mutationsIn(directory, manifest)) rows += items
  const factor: Parameters = replicationFactor === null ? [] : [["replication-factor", replicationFactor]]
  const definitions = Buffer.from(JSON.stringify({ schema: manifest.schema, roles: manifest.roles }))
  await checkKnowsDialects(target, manifest)
  await checkUpgraded(target, requiredRelease(manifest.schema))
  await askNode(target, "restoretables", factor, definitions)
  for (const body of toRequestBodies(mutationsIn(directory, manifest))) await askNode(target, "restorerows", [], body)
  await askNode(target, "restorerest", factor, definitions)
  return { rows, manifest }
}

/** Throws if the target's release is too old for a view in the backup. An upgraded node checks the other members. */
async function checkUpgraded(target: Target, { level, view }: RequiredRelease): Promise<void> {
  if (level === FEATURE_LEVEL.none || Number((await abilitiesOf(target))["featureLevel"]) >= level) return
  throw new Error(
    `Restoring materialized view ${view} requires every node to be upgraded: ${target.host} runs an older release`,
  )
}

/** Throws if the backup needs a dialect and the target's release has none. A later release makes its own check. */
async function checkKnowsDialects(target: Target, { schema }: BackupManifest): Promise<void> {
  const conflict = dialectConflict(schema, DEFAULT_DIALECT)
  if (conflict === null || (await abilitiesOf(target))["checksDialect"] === true) return
  throw new Error(`${target.host} runs an older release, and the backup ${conflict} after upgrading it`)
}

async function abilitiesOf(target: Target): Promise<Readonly<Record<string, unknown>>> {
  try {
    return await askNode(target, "restorecheck", [])
  } catch (error) {
    if (!(error as Error).message.startsWith("there is no operation")) throw error
    return { featureLevel: FEATURE_LEVEL.none }
  }
}

/**
 * Waits for each view to be built, verifies it against its base table, and yields its name. Throws if a view differs
 * from its base table. It skips views that are refreshed on demand or on a schedule, and hidden views (internal parts
 * of another view).
 */
export async function* verifyViews(target: Target, { schema }: BackupManifest): AsyncGenerator<string> {
  const views = schema.keyspaces
    .flatMap(({ tables }) => tables)
    .filter((table) => table.view !== null && !isHiddenView(table) && isImmediate(table))
  for (const { keyspace, name } of views) {
    while (
      (
        await askNode(target, "viewbuildstatus", [
          ["keyspace", keyspace],
          ["view", name],
        ])
      )["isBuilt"] !== true
    )
      await setTimeout(POLL_MS)
    const view = `${keyspace}.${name}`
    const id = String((await askNode(target, "viewverify", [["view", view]]))["job"])
    let job: JobStatus
    do job = (await askNode(target, "viewprogress", [["job", id]]))["job"] as JobStatus
    while (job.state === "running" || job.state === "paused")
    if (job.state !== "done" || [job.missing, job.ghost, job.stale, job.hiding].some((count) => (count ?? 0) > 0)) {
      throw new Error(`The tables are restored, but ${view} did not verify: belvedere view follow ${id}`)
    }
    yield view
  }
}

/** Reads all SSTables of the backup as mutations, limited to each node's `ownedRanges` if the manifest has them. */
function* mutationsIn(directory: string, { nodes }: BackupManifest): Generator<RowMutation> {
  const disk = new RealDisk()
  for (const node of nodes) {
    for (const { folder, info } of partsOf(directory, [node])) {
      const ranges = node.ownedRanges
        ?.filter(({ keyspace }) => keyspace === info.table.keyspace)
        .map(({ start, end }) => ({ start: manifestToken(start), end: manifestToken(end) }))
      for (const next of mutationsOf(disk, folder, info, resolveTable(info.table), MUTATION_BYTES, ranges))
        if (next !== null) yield next
    }
  }
}

function manifestToken(text: string): Token {
  const token = parseToken(text)
  if (token === null) throw new Error(`Invalid token '${text}' in backup.json`)
  return token
}

/** Concatenates mutations into request bodies of about REQUEST_BYTES. */
function* toRequestBodies(mutations: Iterable<RowMutation>): Generator<Buffer> {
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
