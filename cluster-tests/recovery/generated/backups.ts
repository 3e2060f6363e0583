// Takes, harms and restores backups with the code of the real commands.
import { restoreBackup } from "../../../cli/backup/restore-backup.ts"
import type { Part } from "../../../cli/backup/restore-part.ts"
import { takeBackup } from "../../../cli/backup/take-backup.ts"
import { drawFile, filesIn, harmFile } from "./file-faults.ts"
import { interrupted, replaceCluster } from "./processes.ts"
import { type Rows, TABLES, noteLoss, noteMerge } from "./rows.ts"
import { BACKUP_DISK, type Site } from "./site.ts"

/** In simulated time, in which a flush takes a few milliseconds. */
const MAX_PAUSE_MS = 2000

export interface Backup {
  readonly directory: string
  readonly rows: Rows
  readonly hasAcceptedLoss: boolean
  /** The host ids of the nodes whose files may be wrong or missing. */
  readonly harmed: Set<string>
}

/** Resolves with null if the backup fails, which it may only while the cluster is not available. */
export async function backUp(site: Site): Promise<Backup | null> {
  const [directory, { isAvailable, fleet, hasAcceptedLoss }] = [`backups/${site.history.length}`, site]
  site.note(`backup to ${directory}`)
  const taking = takeBackup(
    fleet.machines.map((machine) => site.targetOf(machine)),
    directory,
    site.ports,
  )
  const refusal = await site.refusal(taking)
  if (refusal !== null)
    return isAvailable && !refusal.includes("try again") ? site.fail(`a backup fails: ${refusal}`) : null
  const { heldMs, gaps } = await taking
  if (isAvailable && heldMs > MAX_PAUSE_MS) site.fail(`a backup pauses the clients for ${heldMs} ms`)
  const rows = structuredClone(site.rows)
  // The command exits with 4, and says what may be missing.
  const isLossy =
    site.harmed.size > 1 &&
    gaps !== null &&
    gaps.incompleteRanges.length + (gaps.unfinishedTransactions?.length ?? 0) > 0
  if (isLossy) noteLoss(Object.values(rows).flat())
  return {
    directory,
    rows,
    hasAcceptedLoss: hasAcceptedLoss || isLossy,
    harmed: new Set([...site.harmed].map(({ hostId }) => hostId)),
  }
}

/** Harms one file of up to two nodes, often of the same table. Each row keeps an intact copy. */
export function harmBackup(site: Site, { directory, harmed }: Backup, others: readonly Backup[]): void {
  const disk = site.fleet.cluster.simulation.disk(BACKUP_DISK)
  const hosts = disk.list(directory).filter((name) => !name.startsWith("backup.json"))
  let folder = ""
  for (let left = site.random.below(3); left > 0 && harmed.size < 2; left--) {
    const host = site.pick(hosts)
    const root = `${directory}/${host}`
    const paths = [...filesIn(disk, root).keys()].filter((path) => path.startsWith(folder))
    if (paths.length === 0) continue
    const path = drawFile(site, paths)
    const older = others.map((other) => filesIn(disk, `${other.directory}/${host}`))
    harmFile(site, { disk, root, path, older, peer: hosts.map((other) => filesIn(disk, `${directory}/${other}`)) })
    harmed.add(host)
    folder = `${path.split("/")[0]}/`
  }
}

/** Restores one table, after a TRUNCATE or into its rows. */
export async function restoreTable(site: Site, backup: Backup): Promise<void> {
  const table = site.pick(["wide", ...TABLES] as const)
  const isMerge = table !== "accounts" && site.oneIn(2)
  site.note(`restore ${table} from ${backup.directory}${isMerge ? " with --merge" : ""}`)
  if (!isMerge) await site.persist("TRUNCATE", () => site.cql(`TRUNCATE ks.${table}`))
  const rows = await restore(site, backup, { keyspace: "ks", table, toKeyspace: "ks", toTable: table, isMerge })
  if (isMerge) noteMerge(site.rows[table], rows[table])
  else site.rows[table] = rows[table]
}

export async function restoreIntoNewCluster(site: Site, backup: Backup): Promise<void> {
  site.note(`restore ${backup.directory} into a new cluster`)
  await replaceCluster(site)
  site.rows = await restore(site, backup, null)
}

/** Resolves with what the restored rows may be. The operator accepts a loss only after two faults, and when asked to. */
async function restore(site: Site, { directory, harmed, ...backup }: Backup, part: Part | null): Promise<Rows> {
  const options = { ports: site.ports, acceptsLoss: false }
  const targets = site.fleet.machines.map((machine) => site.targetOf(machine))
  const attempt = () =>
    restoreBackup(site.pick(targets), directory, null, targets, part, options).catch((error: unknown) => {
      options.acceptsLoss ||= harmed.size > 1 && String(error).includes("--accept-loss")
      throw error
    })
  await interrupted(site, () => site.persist("a restore", attempt, 6))
  const rows = structuredClone(backup.rows)
  if (options.acceptsLoss) noteLoss(Object.values(rows).flat())
  site.hasAcceptedLoss ||= options.acceptsLoss || backup.hasAcceptedLoss
  return rows
}
