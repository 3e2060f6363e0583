// The entry point of the `belvedere` command line. Each command imports its heavy modules lazily.
import { DIALECT_NAMES, type DialectName } from "../data/schema/dialect.ts"
import { availableParallelism } from "node:os"
import { Command, InvalidArgumentError, Option } from "commander"
import type { GuardrailSettings } from "../coordinator/guardrails/guardrail-settings.ts"
import { DEFAULT_SCRIPT_LIMITS } from "../cql/scripts/script-host.ts"
import { ipv4 } from "./options/address-option.ts"
import { translateJvmOptions } from "./options/jvm-options.ts"
import { type ConfigFileOptions, listIgnoredSettings, settingWarnings, withConfig } from "./options/config-file.ts"
import { addNodeOptions } from "./options/node-options.ts"
import { directoryPath } from "./options/path-option.ts"
import type { LocalImport } from "./local/start-options.ts"
import { integer } from "./options/integer-option.ts"
import { automaticNodeCount, hasMemberAbove, isNewReplacement, replacementNodeCount } from "./options/node-count.ts"
import { availableMemory } from "../node/settings/memory.ts"
import { DEFAULTS, type InternodeCompression, type MachineSlot, type NodeConfig } from "../node/settings/config.ts"
import { ownVersion } from "../node/support/own-version.ts"
import { type SecurityOptions, addSecurityOptions, securitySettings } from "../node/settings/security-settings.ts"
import { type StorageOptions, addStorageOptions, storageSettings } from "../node/settings/storage-settings.ts"
import { formatEndpoint } from "../runtime/endpoint.ts"
import { isMemberDirectory } from "../node/support/member-directory.ts"
import { type ConsoleOptions, consolePlace } from "./options/console-options.ts"
import type { StartConsole } from "../node/admin/console-host.ts"
import { type DataSettingOptions, checkDataSettings, withConfiguredData } from "./options/data-settings.ts"
import { chooseDirectory, linkToVolume, volumeWarning } from "./options/data-volume.ts"
import { serveWorkReports } from "../node/local/start-progress.ts"
import { createLog } from "../node/support/log.ts"

/** Runs the command in `argv`, which has the form of process.argv, and sets the exit code. */
export async function main(argv: readonly string[]): Promise<void> {
  const program = new Command("belvedere")
    .description("A distributed wide-column store that is compatible with Cassandra")
    .showHelpAfterError("(--help lists the options)")
    .enablePositionalOptions()
    .version(ownVersion())
  addStart(program)
  addNode(program, () => given.slice(3))
  const shell = async (args: string[]): Promise<void> => {
    process.exitCode = await (await import("./shell/shell.ts")).runShell(args)
  }
  addPassThroughCommand(program, "cqlsh", "another name for shell", shell)
  addPassThroughCommand(program, "shell", "run CQL statements, with cqlsh's options: shell --help", shell)
  addTestingCommands(program)
  addPassThroughCommand(
    program,
    "view",
    "verify and repair materialized views, and control their jobs: view --help",
    async (args: string[]) => {
      await (await import("./view-command.ts")).runViewCommand(args)
    },
  )
  addPassThroughCommand(program, "nodetool", "operate a node or a machine: nodetool --help", async (args: string[]) => {
    await (await import("./nodetool/nodetool.ts")).runNodetool(args)
  })
  addDataCommands(program)
  program
    .command("sstabledump")
    .description("print an SSTable as JSON")
    .argument("<file>", "an SSTable in a node's data directory or in a snapshot")
    .option("-e", "print only the partition keys", false)
    .action(async (file: string, options: { e: boolean }) => {
      process.exitCode = await (await import("./sstable-dump.ts")).runSSTableDump(file, { keysOnly: options.e })
    })
  const given = withoutJvmOptions(program, argv)
  await program.parseAsync(await withConfig(given))
}

function withoutJvmOptions(program: Command, argv: readonly string[]): string[] {
  // In `chaos mvn -Dtest=Orders test`, the property belongs to the user's command.
  if (argv[2] === "chaos") return [...argv]
  try {
    const { args, warnings } = translateJvmOptions(program, argv.slice(2))
    for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`)
    return [...argv.slice(0, 2), ...args]
  } catch (error) {
    process.stderr.write(`error: ${(error as Error).message}\n`)
    process.exit(1)
  }
}

/** Commands that control, simulate or watch a test cluster. */
function addTestingCommands(program: Command): void {
  addPassThroughCommand(
    program,
    "cluster",
    "control a local cluster that is running in another terminal: cluster --help",
    async (args: string[]) => {
      await (await import("./local/cluster-command.ts")).runClusterCommand(args)
    },
  )
  addPassThroughCommand(
    program,
    "fault",
    "inject faults into a local cluster that is running in another terminal: fault --help",
    async (args: string[]) => {
      await (await import("./local/fault-command.ts")).runFaultCommand(args)
    },
  )
  addPassThroughCommand(
    program,
    "chaos",
    "run any command against a new cluster under faults, and report its mistakes: chaos --help",
    async (args: string[]) => {
      process.exit(await (await import("./chaos/chaos-command.ts")).runChaosCommand(args))
    },
  )
  addPassThroughCommand(
    program,
    "simulate",
    "simulate a cluster under load and faults, deterministically from a seed: simulate --help",
    async (args: string[]) => {
      await (await import("./simulate/simulate-command.ts")).runSimulateCommand(args)
    },
  )
  addPassThroughCommand(
    program,
    "scenario",
    "run scenario files on the simulator, processes or containers: scenario --help",
    async (args: string[]) => {
      await (await import("./simulate/scenario-command.ts")).runScenarioCommand(args)
    },
  )
  program
    .command("watch")
    .description("show a live view of a running local cluster, or of the nodes of node --nodes")
    .option("--data <directory>", "their data directory", directoryPath, ".belvedere")
    .option("--once", "print once and exit", false)
    .action(async (options: { data: string; once: boolean }) => {
      await (await import("./local/watch-command.ts")).runWatch(options.data, options.once)
    })
}

function addDataCommands(program: Command): void {
  addPassThroughCommand(
    program,
    "import",
    "copy keyspaces from a Cassandra, ScyllaDB or Belvedere cluster: import --help",
    async (args: string[]) => {
      const { SSTABLE_IMPORT } = await import("./sstables/sstables-command.ts")
      await (await import("./import/import-command.ts")).runImportCommand(args, SSTABLE_IMPORT)
    },
  )
  addPassThroughCommand(
    program,
    "backup",
    "take a point-in-time backup of a whole cluster: backup --help",
    async (args: string[]) => {
      await (await import("./backup/backup-command.ts")).runBackupCommand(args)
    },
  )
  addPassThroughCommand(
    program,
    "restore",
    "restore a backup into a new cluster: restore --help",
    async (args: string[]) => {
      await (await import("./backup/backup-command.ts")).runRestoreCommand(args)
    },
  )
  addPassThroughCommand(
    program,
    "backups",
    "list, verify and prune the backups in S3: backups --help",
    async (args: string[]) => {
      await (await import("./backup/backups-command.ts")).runBackupsCommand(args)
    },
  )
  program
    .command("separate-copy")
    .description("turn the copy of a stopped node's data directory into a member of a separate cluster")
    .argument("<directory>", "the copy")
    .argument("<addresses...>", "OLD=NEW for every member, each address with its internode port unless that is 7000")
    .action(async (directory: string, addresses: string[]) => {
      process.exitCode = await (await import("./separate-copy-command.ts")).runSeparateCopy(directory, addresses)
    })
  addPassThroughCommand(
    program,
    "cdc",
    "print a node's captured changes as JSON lines: cdc --help",
    async (args: string[]) => {
      await (await import("./cdc-command.ts")).runCdcCommand(args)
    },
  )
}

/** Adds a command that parses its own arguments, including options and --help. */
function addPassThroughCommand(
  program: Command,
  name: string,
  description: string,
  run: (args: string[]) => Promise<void>,
): void {
  program
    .command(name)
    .description(description)
    .argument("[args...]")
    .allowUnknownOption()
    .passThroughOptions()
    .helpOption(false)
    .action(run)
}

function addStart(program: Command): void {
  program
    .command("start")
    .description(
      "start a local cluster in the foreground, and load a sample data set unless --empty or --init is given",
    )
    .argument("[options...]", "options of `belvedere node` for every node, given after --", collectNodeArg)
    .option("--nodes <count>", "number of nodes", integer(1, 100), 3)
    .option("--data-centers <count>", "assign nodes round-robin to datacenter1, datacenter2 …", integer(1, 100))
    .option("--racks <count>", "assign the nodes of each data centre round-robin to rack1, rack2 …", integer(1, 100))
    .option("--data <directory>", "directory for the nodes' data", directoryPath, ".belvedere")
    .addOption(
      new Option("--dialect <name>", "the CQL dialect; by default the cluster's last one, or cassandra-5").choices(
        DIALECT_NAMES,
      ),
    )
    .option("--empty", "do not load the sample data set", false)
    .option("--init <path>", "run a CQL script, or a directory of them, on a new cluster; implies --empty")
    .option("--sstables <path>", "load Cassandra's files into a new cluster, as `import` does; implies --empty")
    .option("--snapshot <name>", "with --sstables, the snapshot or Medusa backup to load")
    .option("--schema <file>", "with --sstables, a CQL script to use instead of the schema in the files")
    .option("--require-complete", "with --sstables, fail unless the files are proved to include every replica")
    .addOption(new Option("--shell", "open the CQL shell, and stop the cluster when it exits").conflicts("json"))
    .addOption(
      new Option("--temporary", "use free ports; stop and delete the data when standard input closes").conflicts([
        "data",
        "shell",
        "firstAddress",
        "nativePort",
        "listenPort",
        "adminPort",
      ]),
    )
    .option("--json", "print one JSON object when the cluster is ready, and nothing else", false)
    .option("--native-port <port>", "client port", integer(1, 65535), DEFAULTS.nativePort)
    .option("--listen-port <port>", "internode port", integer(1, 65535), DEFAULTS.listenPort)
    .option("--admin-port <port>", "admin HTTP port", integer(1, 65535), DEFAULTS.adminPort)
    .option(
      "--first-address <address>",
      "loopback address of the first node; the others get the next addresses",
      ipv4,
      "127.0.0.1",
    )
    .option("--testing", "accept injected faults on the nodes' admin ports (always on in a local cluster)")
    .option("--exit-on-node-failure", "stop all nodes and exit with code 1 when a node exits unexpectedly", false)
    .option("--verbose", "print the nodes' logs to standard error", false)
    .action(async (nodeArguments: string[], options) => {
      const importFiles = async (cluster: LocalImport): Promise<boolean> =>
        (await import("./sstables/local-import.ts")).importLocally(cluster, options)
      // Exit explicitly instead of setting exitCode. If Ctrl-C interrupted the data load, the driver would keep the
      // process alive by trying to reconnect.
      process.exit(await (await import("./local/start.ts")).start({ ...options, nodeArguments, importFiles }))
    })
}

/**
 * `args` returns the arguments of `node` without the settings of --config. A machine passes them to its nodes, and every
 * user can read a command line, so they must not hold the passwords from that file.
 */
function addNode(program: Command, args: () => readonly string[]): void {
  const command = program
    .command("node")
    .description("run one node in the foreground")
    .action((given: NodeOptions) => {
      const options = withConfiguredData(given)
      // The snitch places a machine by its own address, and would place each of its nodes by another.
      const placement = [
        ...(command.getOptionValueSource("dataCenter") === "cli" ? ["--data-center", options.dataCenter] : []),
        ...(options.rack === undefined ? [] : ["--rack", options.rack]),
      ]
      return runNodes(options, [...args(), ...placement]).catch(async (error: unknown) => {
        const { withAccessAdvice } = await import("../node/process/access-advice.ts")
        command.error(`error: ${withAccessAdvice(error as Error, options.data)}`)
      })
    })
  addNodeOptions(command)
  addStorageOptions(command, integer)
  addSecurityOptions(command)
}

interface NodeOptions extends DataSettingOptions, ConfigFileOptions, ConsoleOptions, StorageOptions, SecurityOptions {
  readonly data: string
  readonly address: string
  readonly broadcastAddress?: string
  readonly nativeAddress?: string
  readonly broadcastNativeAddress?: string
  readonly broadcastNativePort?: number
  readonly nodes: number | "auto"
  readonly machineSlot?: MachineSlot
  readonly siblingsDirectory?: string
  readonly addresses?: readonly string[]
  readonly nativePort: number
  readonly listenPort: number
  readonly adminAddress: string
  readonly adminPort: number
  readonly hostNames?: readonly string[]
  readonly seeds?: string
  readonly begin?: boolean
  readonly replace?: string
  readonly acceptLoss?: boolean
  readonly onStaleData?: NodeConfig["onStaleData"]
  readonly nodeNumber?: number
  readonly clusterName: string
  readonly releaseVersion?: string
  readonly dataCenter: string
  readonly rack?: string
  readonly tokens: number
  readonly defaultKeyspaceRf?: number
  readonly joinRing: boolean
  readonly gocqlByAddress?: boolean
  readonly memtableSpace: number
  readonly autoSnapshot: boolean
  readonly autoRepair: boolean
  readonly userDefinedFunctions: boolean
  readonly functionTimeout: number
  readonly dynamicDataMasking: boolean
  readonly dialect: DialectName
  readonly materializedViewExtensions: boolean
  readonly guardrail?: GuardrailSettings
  readonly readTimeout: number
  readonly rangeTimeout: number
  readonly writeTimeout: number
  readonly counterWriteTimeout?: number
  readonly casContentionTimeout: number
  readonly truncateTimeout: number
  readonly slowQueryTimeout: number
  readonly internodeCompression: InternodeCompression
  readonly activityLog: number
  readonly testing: boolean
  readonly faults?: string
  readonly recordRequests: boolean
  readonly disposable?: boolean
  readonly isSyncModeNamed?: boolean
  readonly logLevel: NodeConfig["logLevel"]
}

/** Runs one node, or several with --nodes. Rejects with an error for the user if the settings conflict. */
async function runNodes(given: NodeOptions, args: readonly string[]): Promise<void> {
  if (given.listIgnoredSettings === true) return listIgnoredSettings(given)
  if (given.recordRequests && !given.testing) throw new Error("--record-requests requires --testing")
  const directory = chooseDirectory(given)
  // The nodes of a machine leave this to the machine's process.
  const dataWarnings = given.machineSlot === undefined ? checkDataSettings(given, directory) : []
  if (given.printDataDirectory === true) return void process.stdout.write(`${directory}\n`)
  const options = await (await import("./options/resolve-addresses.ts")).resolveAddresses({ ...given, data: directory })
  const isOnVolume = options.data !== given.data
  const config = { ...nodeConfig(options), hasFlatLayout: isOnVolume }
  const place = consolePlace(options, config)
  const { data, addresses } = options
  const nodes = await nodeCountOf(options, config)
  const isSingleNodeDirectory = nodes === 1 && isMemberDirectory(data)
  if (!isSingleNodeDirectory && hasMemberAbove(data, nodes))
    throw new Error(`${data} has the data of more nodes than ${nodes}: set --nodes to their number`)
  const isMachine = (options.nodes !== 1 || isMemberDirectory(`${data}/node1`)) && !isSingleNodeDirectory
  if (isOnVolume) linkToVolume(given.data, isMachine ? nodes : null)
  const log = createLog(config.logLevel, (line) => process.stdout.write(line))
  for (const warning of [...dataWarnings, volumeWarning(data)]) if (warning !== null) log.warn(warning)
  if (isMachine) return (await import("./several-nodes.ts")).runSeveralNodes(config, { ...options, nodes }, args)
  if (addresses?.includes(config.address) === false) throw new Error("--addresses requires --nodes greater than 1")
  const startConsole: StartConsole | null =
    place && (async (host) => (await import("./console/console-server.ts")).startConsole(host, place))
  serveWorkReports()
  await (await import("../node/process/node-process.ts")).runNodeProcess(config, startConsole)
}

async function nodeCountOf(options: NodeOptions, config: NodeConfig): Promise<number> {
  if (options.nodes !== "auto") return options.nodes
  if (isNewReplacement(options)) {
    const { askNodeCount } = await import("../node/process/ask-node-count.ts")
    return replacementNodeCount(options.data, await askNodeCount(config))
  }
  return automaticNodeCount(options, { cores: availableParallelism(), memoryBytes: availableMemory() })
}

function nodeConfig(options: NodeOptions): NodeConfig {
  const broadcastAddress = options.broadcastAddress ?? options.address
  return {
    clusterName: options.clusterName,
    releaseVersion: options.releaseVersion,
    dataDirectory: options.data,
    address: options.address,
    broadcastAddress,
    ...(options.nativeAddress === undefined ? {} : { nativeAddress: options.nativeAddress }),
    nativePort: options.nativePort,
    broadcastNativeAddress: options.broadcastNativeAddress,
    broadcastNativePort: options.broadcastNativePort,
    listenPort: options.listenPort,
    internodeCompression: options.internodeCompression,
    adminAddress: options.adminAddress,
    adminPort: options.adminPort,
    hostNames: options.hostNames,
    seeds: (options.seeds ?? formatEndpoint(broadcastAddress, options.listenPort))
      .split(",")
      .filter((seed) => seed.trim() !== ""),
    begin: options.begin === true,
    ...(options.replace === undefined ? {} : { replace: options.replace }),
    acceptsLoss: options.acceptLoss,
    ...(options.nodeNumber === undefined ? {} : { preferredNodeNumber: options.nodeNumber }),
    onStaleData: options.onStaleData,
    dataCenter: options.dataCenter,
    rack: options.rack ?? DEFAULTS.rack,
    hasDefaultRack: options.rack === undefined,
    machine: options.machineSlot,
    siblingsDirectory: options.siblingsDirectory,
    tokensPerNode: options.tokens,
    defaultKeyspaceRf: options.defaultKeyspaceRf,
    joinRing: options.joinRing,
    gocqlByAddress: options.gocqlByAddress,
    settingWarnings: settingWarnings(options),
    ...(options.guardrail === undefined ? {} : { guardrails: options.guardrail }),
    timeouts: {
      readMs: options.readTimeout,
      rangeMs: options.rangeTimeout,
      writeMs: options.writeTimeout,
      ...(options.counterWriteTimeout === undefined ? {} : { counterWriteMs: options.counterWriteTimeout }),
      casContentionMs: options.casContentionTimeout,
      truncateMs: options.truncateTimeout,
    },
    slowQueryMs: options.slowQueryTimeout,
    activityLogSize: options.activityLog,
    testing: options.testing,
    recordsRequests: options.recordRequests,
    skipsSyncs: options.disposable === true && options.isSyncModeNamed !== true,
    ...(options.faults === undefined ? {} : { faults: options.faults }),
    logLevel: options.logLevel,
    memtableSpaceBytes: options.memtableSpace * 1048576,
    storage: storageSettings(options),
    security: securitySettings(options, process.env),
    autoSnapshot: options.autoSnapshot,
    autoRepair: options.autoRepair,
    hasColumnMasks: options.dynamicDataMasking,
    dialect: options.dialect,
    hasViewExtensions: options.materializedViewExtensions,
    userDefinedFunctions: options.userDefinedFunctions
      ? { ...DEFAULT_SCRIPT_LIMITS, failTimeoutMs: options.functionTimeout }
      : null,
  }
}

/**
 * Collects the node options of `start`, and catches a common mistake: npm consumes options before its own `--`, so `npm
 * start --nodes 5` passes only the 5.
 */
function collectNodeArg(arg: string, before: string[] | undefined): string[] {
  if (before === undefined && !arg.startsWith("-"))
    throw new InvalidArgumentError("With npm, put options after --, as in `npm start -- --nodes 5`.")
  return [...(before ?? []), arg]
}
