// Restores a backup into a new cluster of any size.
//
// 1. Read every file once, so that damage is found before anything changes (damaged-replicas.ts).
// 2. Create the tables (node/admin/restore-controls.ts).
// 3. Merge the files of all replicas, and send each row to one of its owners, which writes it at consistency ALL with
//    the original timestamps, deletions and expiry times. This is idempotent, so an interrupted restore can be run again.
// 4. Create the views and roles. Views are built from their base tables and then verified.
import { isHidden } from "../../data/logical-schema.ts"
import { dialectConflict } from "../../data/dialect-conflict.ts"
import { DEFAULT_DIALECT } from "../../data/dialect.ts"
import { setTimeout } from "node:timers/promises"
import { type RequiredRelease, requiredRelease, causeOf } from "../../coordinator/cluster/required-release.ts"
import type { JobStatus } from "../../coordinator/views/jobs/job-status.ts"
import { isImmediate } from "../../data/view-maintenance.ts"
import { type Parameters, type Target, UnreachableError, askNode } from "../../node/admin/admin-client.ts"
import { type BackupManifest, readManifest } from "../../node/admin/backup-manifest.ts"
import { FEATURE_LEVEL } from "../../coordinator/cluster/features.ts"
import type { BackupRing } from "../../node/admin/backup-ring.ts"
import { type BackupTable, backupTables, findDamage } from "./backup-rows.ts"
import { adminEndpoints, routesOf } from "./restore-routes.ts"
import { sendRows } from "./send-rows.ts"
import { gapsWarning } from "../../node/admin/backup-gaps.ts"
import { RealDisk } from "../../runtime/real/real-disk.ts"
import { withoutReplicas } from "./damaged-replicas.ts"
import { withAllViewsCurrent } from "../../cql/views/stored/rule-copies.ts"
import { upstreamOf } from "../../data/stages.ts"
import { lookupOf } from "../../cql/views/stored/dependencies.ts"

const POLL_MS = 100

/** The cluster has part of the backup, and accepts no other. */
export class UnfinishedRestoreError extends Error {}

export interface RestoreResult {
  /** The number of rows and tombstones written, after the replicas' copies were merged. */
  readonly rows: number
  readonly manifest: BackupManifest
  /** Whether the restore left out replicas that the backup lists as intact. */
  readonly hasFoundDamage: boolean
}

/**
 * Restores the backup in `directory`. `replicationFactor` overrides the factor of every keyspace; null keeps the
 * factors in the backup. `hosts` lists further nodes to send rows to; for null, see `adminEndpoints`. Throws an Error whose
 * message is meant for the user.
 */
export async function restoreBackup(
  target: Target,
  directory: string,
  replicationFactor: string | null,
  hosts: readonly Target[] | null = null,
): Promise<RestoreResult> {
  const manifest = readManifest(directory)
  const intact = withoutReplicas(manifest, findDamage(directory, manifest))
  const rows = await restoreTables(
    target,
    intact,
    backupTables(new RealDisk(), directory, intact),
    replicationFactor,
    hosts,
  )
  return { rows, manifest, hasFoundDamage: intact !== manifest }
}

/** Like `restoreBackup`, for a backup whose files the caller has checked. Resolves with the number of rows. */
export async function restoreTables(
  target: Target,
  manifest: BackupManifest,
  tables: readonly BackupTable[],
  replicationFactor: string | null,
  hosts: readonly Target[] | null,
): Promise<number> {
  const factor: Parameters = replicationFactor === null ? [] : [["replication-factor", replicationFactor]]
  const { schema, roles, takenAt, gaps } = manifest
  if (gaps !== undefined) process.stderr.write(gapsWarning(gaps))
  const definitions = Buffer.from(
    JSON.stringify({ schema, roles, takenAt, nodes: manifest.nodes.map(({ hostId }) => ({ hostId })) }),
  )
  await checkKnowsDialects(target, manifest)
  await checkUpgraded(target, requiredRelease(manifest.schema))
  const endpoints = await adminEndpoints(target, hosts)
  const { ring } = await askNode(target, "restoretables", factor, definitions)
  // A node of an older release does not report the ring, and receives all rows.
  const routes = ring === undefined ? null : routesOf(ring as BackupRing, endpoints)
  try {
    const rows = await sendRows(
      tables,
      (keyspace) => routes?.get(keyspace) ?? (() => target),
      (to, batch) => sendBatch(to, target, batch),
    )
    await askNode(target, "restorerest", factor, definitions)
    return rows
  } catch (cause) {
    throw new UnfinishedRestoreError((cause as Error).message, { cause })
  }
}

/** If the connection fails, as when a node closes an idle one at that moment, sends the batch to `fallback`. */
async function sendBatch(target: Target, fallback: Target, batch: Buffer): Promise<void> {
  try {
    await askNode(target, "restorerows", [], batch)
  } catch (error) {
    if (!(error instanceof UnreachableError)) throw error
    await askNode(fallback, "restorerows", [], batch)
  }
}

/** Throws if the target's release is too old for a view in the backup. An upgraded node checks the other members. */
async function checkUpgraded(target: Target, { level, view }: RequiredRelease): Promise<void> {
  if (level === FEATURE_LEVEL.none || Number((await abilitiesOf(target))["featureLevel"]) >= level) return
  throw new Error(
    `Restoring ${causeOf({ level, view })} requires every node to be upgraded: ${target.host} runs an older release`,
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
 * from its base table. It skips hidden views, and those that depend on a refresh.
 */
export async function* verifyViews(target: Target, { schema }: BackupManifest): AsyncGenerator<string> {
  const views = withAllViewsCurrent(schema).keyspaces.flatMap((keyspace) =>
    keyspace.tables.filter(
      (table) => table.view !== null && !isHidden(table) && upstreamOf(table, lookupOf(keyspace)).every(isImmediate),
    ),
  )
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
