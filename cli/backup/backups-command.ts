// The `belvedere backups` command, which manages the backups in S3 without contacting a cluster. It exits with 1 for a
// usage error and 2 for a failure.
import { Command } from "commander"
import { run } from "../../node/admin/admin-client.ts"
import { columns, sizeText } from "../nodetool/text.ts"
import { integer } from "../options/integer-option.ts"
import { existingBackup, finishedBackup, listBackups, newestComplete } from "./s3/catalog.ts"
import { filesOf, recordKey, sizeOf, writeRecord } from "./s3/format.ts"
import { type S3Location, addS3Options, locationOf } from "./s3/location.ts"
import type { ObjectStore } from "./s3/object-store.ts"
import { type Retention, prune } from "./s3/prune.ts"
import { openStore } from "./s3/s3-store.ts"
import { verifyFiles } from "./s3/stored-files.ts"

type Action<Options> = (store: ObjectStore, options: Options, location: S3Location) => Promise<void>

export async function runBackupsCommand(args: readonly string[]): Promise<void> {
  const program = new Command("backups").description("list, verify and prune the backups in S3")
  const add = <Options>(name: string, description: string, action: Action<Options>): Command =>
    addS3Options(program.command(name))
      .description(description)
      .argument("<location>", "s3://bucket/prefix")
      .action((text: string, options: Options, command: Command) => {
        const location = locationOf(text, command)
        return run(async () => action(await openStore(location), options, location))
      })
  add("list", "list the backups, oldest first", list).option("--json", "print a JSON array", false)
  add("verify", "download a backup and check its checksums", verify).option(
    "--backup <id>",
    "the backup (default: the newest complete one)",
  )
  add("prune", "delete old backups, and the data that no other backup needs", pruneAndReport)
    .requiredOption("--keep <count>", "number of complete backups to keep for each cluster", integer(1, 1_000_000))
    .option("--all-clusters", "count the backups of all clusters together", false)
    .option("--dry-run", "only print what would be deleted", false)
  add("abandon", "mark an unfinished backup as failed, so that it can be pruned", abandon).requiredOption(
    "--backup <id>",
    "the backup",
  )
  await program.parseAsync(args, { from: "user" })
}

async function list(store: ObjectStore, { json }: { json: boolean }): Promise<void> {
  const backups = await listBackups(store, ({ message }) => {
    process.stderr.write(`error: ${message}\n`)
    process.exitCode = 2
  })
  if (json) return console.log(JSON.stringify(backups, null, 2))
  const rows = backups.map((each) => [
    each.id,
    each.state,
    each.takenAt,
    String(each.nodes),
    sizeText(each.bytes),
    each.clusterId,
  ])
  console.log(columns([["Backup", "State", "Taken at", "Nodes", "Size", "Cluster"], ...rows], "  "))
}

async function verify(store: ObjectStore, { backup }: { backup?: string }, location: S3Location): Promise<void> {
  const { id, manifest, keys } = await finishedBackup(
    store,
    backup ?? newestComplete(store, await listBackups(store)).id,
  )
  await verifyFiles(location, filesOf(manifest), keys)
  console.log(`Verified backup ${id}: ${sizeText(sizeOf(manifest))}`)
}

async function pruneAndReport(store: ObjectStore, retention: Retention): Promise<void> {
  const { deleted, kept, holds, freedBytes } = await prune(store, retention)
  const [deletes, keeps, frees] = retention.dryRun
    ? ["Would delete", "Would keep", "free"]
    : ["Deleted", "Kept", "freed"]
  for (const { id, takenAt } of deleted) console.log(`${deletes} backup ${id} of ${takenAt}`)
  for (const { id } of kept.filter(({ state }) => state === "unfinished"))
    console.log(`Backup ${id} is unfinished; if it cannot be resumed, run 'belvedere backups abandon'`)
  for (const { id, key } of holds)
    console.log(`Backup ${id} is held by a restore; if that was given up, delete ${store.url}${key}`)
  console.log(
    `${keeps} ${kept.length} of ${kept.length + deleted.length} backups, and ${frees} ${sizeText(freedBytes)}`,
  )
}

async function abandon(store: ObjectStore, { backup }: { backup: string }): Promise<void> {
  const { id, keys } = await existingBackup(store, backup)
  if (keys !== null) throw new Error(`Backup ${id} is already finished`)
  await writeRecord(store, recordKey(id, "failed"), "Abandoned")
  console.log(`Marked backup ${id} as failed`)
}
