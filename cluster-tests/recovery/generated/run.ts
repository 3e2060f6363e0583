// The generated recovery workload (docs/internals/simulation.md). A seed has rounds of ordinary steps, one or two faults
// with more steps between them, and the healing. It ends by loading a snapshot and a backup from random moments,
// and often by moving to a new cluster.
import { type Backup, backUp, harmBackup, restoreIntoNewCluster, restoreTable } from "./backups.ts"
import { checkDerived, checkTables, write } from "./clients.ts"
import { NodeFaults } from "./node-faults.ts"
import { resize, restart } from "./processes.ts"
import { Site } from "./site.ts"
import { type Snapshot, importTable, takeSnapshot } from "./snapshots.ts"
import { anyStatement, createSchema } from "./statements.ts"
import { age, anyVerbs, onSomeNodes } from "./verbs.ts"
import { TABLES } from "./rows.ts"
import { importIntoNewCluster } from "./migration.ts"

/** Runs the work in a new cluster. Throws the first failure, with the history. */
export async function inSite(seed: number, work: (site: Site) => Promise<void>): Promise<void> {
  const site = new Site(seed)
  const { fleet } = site
  const failed = (error: unknown): void => void (site.failure ??= String((error as Error).stack))
  let isOver = false
  for (let left = site.pick([3, 3, 4]); left > 0; left--) fleet.add("dc1")
  void fleet
    .formCluster()
    .then(() => work(site))
    .then(() => (isOver = true), failed)
  await fleet.cluster.simulation.scheduler.run(() => isOver || site.failure !== null, { maxMs: Infinity }).catch(failed)
  fleet.checkForBugs()
  if (site.failure !== null) throw new Error(`${site.failure}\n${site.history.join("\n")}`)
}

export async function recover(site: Site): Promise<void> {
  const faults = new NodeFaults(site)
  const [backups, snapshots]: [Backup[], Snapshot[]] = [[], []]
  const keepSnapshot = async () => void snapshots.push(await takeSnapshot(site))
  const keepBackup = async () => void backups.push(...[(await backUp(site)) ?? []].flat())
  const steps = async (count: number): Promise<void> => {
    for (let left = count; left > 0; left--)
      await site.pick([write, anyStatement, anyStatement, anyVerbs, keepSnapshot, keepBackup, checkTables])(site)
  }
  const check = async (): Promise<void> => {
    await checkTables(site)
    await checkDerived(site)
  }
  await createSchema(site)
  for (let rounds = site.pick([1, 1, 2]); rounds > 0; rounds--) {
    for (let left = 2; left > 0; left--) {
      await (site.oneIn(6) ? restart(site, site.anyNode(), "kill", () => write(site)) : write(site))
      await onSomeNodes(site, "flush")
      faults.remember()
      await steps(2)
    }
    if (site.oneIn(8)) await resize(site)
    if (!site.oneIn(3)) await age(site)
    if (site.oneIn(2)) await write(site)
    for (let left = site.pick([1, 2]); left > 0; left--) {
      await faults.add()
      await steps(site.random.below(4))
    }
    if (site.oneIn(3)) await site.pick([keepSnapshot, keepSnapshot, keepBackup])()
    if (site.oneIn(8)) await age(site)
    await faults.heal()
    await check()
  }
  if (snapshots.length === 0) await keepSnapshot()
  await site.persist("a backup", async () => {
    if (backups.length === 0) await keepBackup()
    if (backups.length === 0) throw new Error("it was refused")
  })
  for (const table of TABLES) await importTable(site, table, site.pick(snapshots), site.pick(snapshots))
  await check()
  const backup = site.pick(backups)
  harmBackup(site, backup, backups)
  await site.pick([restoreTable, restoreIntoNewCluster])(site, backup)
  await check()
  if (site.oneIn(2)) await importIntoNewCluster(site).then(check)
}
