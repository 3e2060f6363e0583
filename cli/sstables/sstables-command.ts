// `belvedere import --sstables`: the options that it adds to the command, and their checks.
import type { Command } from "commander"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULTS } from "../../node/settings/config.ts"
import { parseHosts } from "../client/reachable-nodes.ts"
import { addS3Options } from "../backup/s3/location.ts"
import { connectionOptions } from "../import/endpoint-options.ts"
import { type FileImport, open } from "../import/import-command.ts"
import { consoleReport } from "../import/report.ts"
import { EXIT } from "../import/run-import.ts"
import { Writer } from "../import/session.ts"
import { integer } from "../options/integer-option.ts"
import { type SSTableOptions, importSSTables } from "./import-sstables.ts"

type Options = SSTableOptions & { readonly adminPort: number; readonly hosts?: string } & Readonly<
    Record<string, unknown>
  >

const OWN_FLAGS = /^--(sstables|snapshot|schema|admin-port|hosts|skip-space-check|require-complete|endpoint|region)$/
const SHARED_FLAGS = /^--(to|to-.*|keyspace|merge|replication-factor|schema-only)$/

export const SSTABLE_IMPORT: FileImport = { addOptions, run: (command) => run(command.opts<Options>()) }

function addOptions(command: Command): void {
  command
    .option(
      "--sstables <path>",
      "instead of --from, load Cassandra's snapshots, data directories or Medusa backups from a directory or s3://bucket/prefix",
    )
    .option("--snapshot <name>", "with --sstables, the snapshot or Medusa backup to load")
    .option("--schema <file>", "with --sstables, a CQL script to use instead of the schema in the files")
    .option("--require-complete", "with --sstables, fail unless the files are proved to include every replica")
    .option("--admin-port <port>", "with --sstables, the target's admin port", integer(1, 65535), DEFAULTS.adminPort)
    .option("--hosts <list>", "with --sstables, admin address:port of the machines to send rows to, as for restore")
    .option("--skip-space-check", "with --sstables, load even if the files seem too large for the target")
  addS3Options(command).hook("preAction", checkOptions)
}

function checkOptions(command: Command): void {
  const given = command.options.filter((option) => command.getOptionValueSource(option.attributeName()) === "cli")
  const flags = given.map(({ long = "" }) => long)
  const hasFiles = flags.includes("--sstables")
  const wrong = flags.find((flag) => OWN_FLAGS.test(flag) !== hasFiles && !SHARED_FLAGS.test(flag))
  if (wrong !== undefined) command.error(`error: ${wrong} ${hasFiles ? "cannot be used with" : "requires"} --sstables`)
  if (!hasFiles && !flags.includes("--from"))
    command.error("error: required option '--from <host[:port]>' not specified; --sstables loads files instead")
}

async function run(options: Options): Promise<number> {
  const report = consoleReport()
  let target: Writer | null = null
  try {
    target = new Writer("target", connectionOptions(options, "target"), CONSISTENCY.quorum)
    const admin = { host: target.options.host, port: String(options.adminPort) }
    const hosts = options.hosts === undefined ? null : parseHosts(options.hosts, admin.port)
    await open(target)
    return (await importSSTables({ target, admin, hosts, report }, options)) ? EXIT.success : EXIT.failure
  } catch (error) {
    report.error((error as Error).message)
    return EXIT.failure
  } finally {
    target?.close()
  }
}
