// The `belvedere backup` and `belvedere restore` commands. They exit with 1 for a usage error and 2 for a failure. A
// partial backup, or a restore that finds damage, exits with one of the codes in PARTIAL_EXIT_CODE.
import { Command } from "commander"
import { DEFAULTS } from "../../node/settings/config.ts"
import { type Target, UnreachableError, run } from "../../node/admin/admin-client.ts"
import { sizeText } from "../nodetool/text.ts"
import { directoryPath } from "../options/path-option.ts"
import { gapsWarning } from "../../node/admin/backup-gaps.ts"
import { guessMachines, parseHosts } from "../client/reachable-nodes.ts"
import { restoreBackup, verifyViews } from "./restore-backup.ts"
import { backUpToS3 } from "./s3/backup.ts"
import { type S3Location, type S3Options, addS3Options, locationOf } from "./s3/location.ts"
import { restoreFromS3 } from "./s3/restore.ts"
import { takeBackup } from "./take-backup.ts"
import { type PartOptions, partOf } from "./restore-part.ts"
import { THIS_MACHINE } from "../client/command-ports.ts"

/**
 * Exit codes for a backup that is missing nodes. Such a backup is still written, but it never exits with 0, so that a
 * rotation script does not delete a complete backup in its favour.
 */
const PARTIAL_EXIT_CODE = { nodesMissing: 3, rangesIncomplete: 4 } as const

const EXIT_CODES_HELP = `
Exit codes:
  0  the backup is complete
  1  usage error
  2  no backup was taken
  3  nodes are down or files are damaged; the backup has every write at QUORUM or LOCAL_QUORUM
  4  nodes are down, tables are being loaded or a loss was accepted; the backup is incomplete where it says`

interface Options extends Target, S3Options, PartOptions {
  readonly hosts?: string
  readonly replicationFactor?: string
  readonly backup?: string
  readonly acceptLoss?: true
}

export async function runBackupCommand(args: readonly string[]): Promise<void> {
  await commandOf("backup", "write a point-in-time backup of the whole cluster to a new directory or to S3")
    .option(
      "--hosts <list>",
      "admin address:port of every machine, comma separated (default: each address, with --port)",
    )
    .addHelpText("after", EXIT_CODES_HELP)
    .action((location: string, options: Options, command: Command) =>
      run(async () => {
        const s3 = s3Of(location, options, command)
        const targets = await targetsOf(options)
        const { bytes, heldMs, nodes, gaps } = await (s3 === null
          ? takeBackup(targets, location, THIS_MACHINE, options.acceptLoss)
          : backUpToS3(targets, s3, options.acceptLoss))
        const count = gaps === null ? `of ${nodes}` : `from ${nodes} of ${nodes + gaps.missingNodes.length}`
        const pause = `clients waited for at most ${heldMs} ms`
        console.log(`Backed up ${sizeText(bytes)} ${count} nodes to ${location}; ${pause}`)
        if (gaps === null) return
        process.stderr.write(gapsWarning(gaps))
        const isWhole =
          gaps.incompleteRanges.length === 0 && (gaps.unfinishedTransactions ?? gaps.loadingTables) === undefined
        process.exitCode = PARTIAL_EXIT_CODE[isWhole ? "nodesMissing" : "rangesIncomplete"]
      }),
    )
    .parseAsync(args, { from: "user" })
}

export async function runRestoreCommand(args: readonly string[]): Promise<void> {
  await commandOf(
    "restore",
    "restore a backup into a new cluster of any size, or one keyspace or table into any cluster",
  )
    .option("--keyspace <name>", "restore only this keyspace")
    .option("--table <name>", "restore only this table of that keyspace")
    .option("--as <name>", "a new name: KEYSPACE, or with --table [KEYSPACE.]TABLE")
    .option("--merge", "accept tables that have rows; the newer of each cell wins")
    .option("--replication-factor <count>", "for every keyspace, in each data centre (default: as in the backup)")
    .option(
      "--hosts <list>",
      "admin address:port of the machines to send rows to, comma separated (default: each that responds on --port; with an admin token, only --host)",
    )
    .option("--backup <id>", "the backup in S3 to restore (default: the newest complete one)")
    .action((location: string, options: Options, command: Command) =>
      run(async () => {
        const s3 = s3Of(location, options, command)
        const part = partOf(options)
        if (typeof part === "string") return command.error(`error: ${part}`)
        const hosts = options.hosts === undefined ? null : parseHosts(options.hosts, options.port)
        const acceptsLoss = options.acceptLoss === true
        const factor = options.replicationFactor ?? null
        const { rows, views, manifest, hasFoundDamage } = await (s3 === null
          ? restoreBackup(options, location, factor, hosts, part, { acceptsLoss })
          : restoreFromS3(options, s3, options.backup ?? null, { replicationFactor: factor, hosts, part, acceptsLoss }))
        console.log(`Restored the backup of ${manifest.takenAt}: ${rows} rows`)
        for await (const view of verifyViews(options, views)) console.log(`Built and verified ${view}`)
        if (manifest.gaps?.incompleteRanges.some(({ kind }) => kind === "damaged") === true)
          process.exitCode = PARTIAL_EXIT_CODE.rangesIncomplete
        else if (hasFoundDamage) process.exitCode = PARTIAL_EXIT_CODE.nodesMissing
      }),
    )
    .parseAsync(args, { from: "user" })
}

function commandOf(name: string, description: string): Command {
  return addS3Options(new Command(name))
    .description(description)
    .helpOption("--help")
    .argument("<location>", "a directory on this machine, or s3://bucket/prefix", directoryPath)
    .option("-h, --host <host>", "admin address of a node", "127.0.0.1")
    .option("-p, --port <port>", "admin port of that node", String(DEFAULTS.adminPort))
    .option("--accept-loss", "continue even if ranges have too few intact replicas; deleted rows may return")
}

/** Returns null if the location is a directory. Exits on a usage error. */
function s3Of(location: string, options: Options, command: Command): S3Location | null {
  if (/^s3:\//i.test(location)) return locationOf(location, command)
  for (const name of ["endpoint", "region", "backup"] as const)
    if (options[name] !== undefined) command.error(`error: --${name} requires an s3:// location`)
  return null
}

/** Returns the admin endpoints to contact: those in `--hosts`, or else each member's address with `--port`. */
async function targetsOf({ host, port, hosts }: Target & { hosts?: string }): Promise<Target[]> {
  if (hosts !== undefined) return parseHosts(hosts, port)
  return guessMachines({ host, port }).catch((error: unknown) => {
    throw error instanceof UnreachableError ? new Error(`${error.message}. Name a node that is up with -h`) : error
  })
}
