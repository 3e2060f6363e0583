// The options of `belvedere node`, except those for storage and security, which node/settings/ defines.
import { DEFAULT_DIALECT, DIALECT_NAMES } from "../../data/schema/dialect.ts"
import { type Command, InvalidArgumentError, Option } from "commander"
import { MAX_ATTEMPT_MS } from "../../coordinator/paxos/lifetimes.ts"
import { DEFAULT_TIMEOUTS, allTimeouts } from "../../coordinator/requests/coordinator-deps.ts"
import { DEFAULT_SLOW_QUERY_MS } from "../../coordinator/requests/slow-queries.ts"
import { type GuardrailSettings, parseGuardrail } from "../../coordinator/guardrails/guardrail-settings.ts"
import { MAX_ACTIVITY } from "../../coordinator/statements/activity-log.ts"
import { DEFAULT_SCRIPT_LIMITS } from "../../cql/scripts/script-host.ts"
import { addConfigFileOptions } from "./config-file.ts"
import { directoryPath } from "./path-option.ts"
import { integer } from "./integer-option.ts"
import { nodeCount, parseSlot } from "./node-count.ts"
import { DEFAULTS, INTERNODE_COMPRESSIONS } from "../../node/settings/config.ts"
import { addDataSettingOptions } from "./data-settings.ts"
import { addDataVolumeOption } from "./data-volume.ts"

/** Adds the options in the order in which --help lists them. */
export function addNodeOptions(command: Command): void {
  addProcessOptions(command)
  addAddressOptions(command)
  addMembershipOptions(command)
  addFeatureOptions(command)
  addRequestOptions(command)
  addDebugOptions(command)
}

function addProcessOptions(command: Command): void {
  addConfigFileOptions(command)
  addDataVolumeOption(command)
  addDataSettingOptions(command)
  command
    .option("--data <directory>", "data directory of the node", directoryPath, ".belvedere/node1")
    .option(
      "--nodes <count>",
      "run this many nodes, or one per core with auto, in subdirectories node1, node2 ... and on consecutive ports",
      nodeCount,
      1,
    )
    .addOption(
      new Option("--machine-slot <slot>", "the node's place among those that --nodes runs")
        .argParser(parseSlot)
        .hideHelp(),
    )
    .addOption(
      new Option(
        "--siblings-directory <directory>",
        "holds the nodes that share this node's cluster secret",
      ).hideHelp(),
    )
    .option(
      "--addresses <list>",
      "with --nodes: one address per node, so that all use the same client and internode ports",
      (text) => text.split(","),
    )
}

function addAddressOptions(command: Command): void {
  command
    .option("--broadcast-native-address <address>", "address advertised to clients, if the client port is mapped")
    .option("--broadcast-native-port <port>", "port advertised to clients, if it is mapped", integer(1, 65535))
    .option("--gocql-by-address", "show gocql one node for each address, also in an upgraded cluster")
    .option("--address <address>", "IP address or host name for clients and other nodes", "127.0.0.1")
    .option("--broadcast-address <address>", "address advertised to other nodes (default: --address)")
    .option("--native-address <address>", "address to listen on for clients, or 0.0.0.0 for all (default: --address)")
    .option("--native-port <port>", "client port", integer(1, 65535), DEFAULTS.nativePort)
    .option("--listen-port <port>", "internode port", integer(1, 65535), DEFAULTS.listenPort)
    .option("--admin-address <address>", "admin HTTP address", "127.0.0.1")
    .option("--admin-port <port>", "admin HTTP port", integer(1, 65535), DEFAULTS.adminPort)
    .option("--console", "serve the web console: on the admin port, to this machine only", false)
    .option(
      "--console-address <address>",
      "serve it on this address instead; needs logins, and client TLS or --console-origin",
    )
    .option(
      "--console-origin <origin>",
      "serve it on its own port to a proxy that publishes it at this https:// origin",
    )
    .option(
      "--console-port <port>",
      "port of the console with --console-address or --console-origin",
      integer(1, 65535),
      7443,
    )
}

function addMembershipOptions(command: Command): void {
  command
    .option(
      "--seeds <list>",
      "address:port of the seed nodes, comma separated; if none has data, the first starts a new cluster",
    )
    .option("--begin", "start a new cluster immediately if the data directory is empty")
    .addOption(
      new Option("--node-number <number>", "node number to request when joining")
        .argParser(integer(1, 65535))
        .hideHelp(),
    )
    .option(
      "--replace <node>",
      "address or host id of a dead node to replace (with --nodes: its whole machine), if the data directory is empty",
    )
    .option("--accept-loss", "when replacing a node, give up the rows of which it had the only replica")
    .addOption(
      new Option(
        "--on-stale-data <action>",
        "if the cluster rejects the data directory as stale: replace streams the data again, keep serves from it",
      ).choices(["replace", "keep"]),
    )
    .option("--cluster-name <name>", "cluster name; nodes with a different one are rejected", DEFAULTS.clusterName)
    .option(
      "--release-version <version>",
      `Cassandra version reported to clients (default: ${DEFAULTS.releaseVersion}, or that of the dialect)`,
      releaseVersion,
    )
    .option("--data-center <name>", "data centre", DEFAULTS.dataCenter)
    .option("--rack <name>", `rack (default: ${DEFAULTS.rack}, or one per machine in a cluster created with --nodes)`)
    .addOption(
      new Option(
        "--internode-compression <links>",
        "the links to compress with LZ4; dc means those between data centres",
      )
        .choices(INTERNODE_COMPRESSIONS)
        .default(DEFAULTS.internodeCompression),
    )
    .option("--tokens <count>", "number of tokens to take when joining", integer(1, 256), DEFAULTS.tokensPerNode)
    .option(
      "--default-keyspace-rf <count>",
      "replication factor of a new keyspace that names none (default: 1)",
      integer(1, 1000),
    )
    .option("--no-join-ring", "own no data and only coordinate requests, until nodetool join")
}

function addFeatureOptions(command: Command): void {
  command
    .option(
      "--memtable-space <mebibytes>",
      "memory for memtables",
      integer(1, 65536),
      DEFAULTS.memtableSpaceBytes / 1048576,
    )
    .option("--no-user-defined-functions", "reject CREATE FUNCTION and calls of existing functions")
    .option(
      "--function-timeout <ms>",
      "time limit for user-defined functions, per write or row",
      integer(1, 60_000),
      DEFAULT_SCRIPT_LIMITS.failTimeoutMs,
    )
    .addOption(
      new Option("--dialect <name>", "the CQL dialect of the cluster")
        .choices(DIALECT_NAMES)
        .default(DEFAULT_DIALECT.name),
    )
    .option("--dynamic-data-masking", "allow columns to be MASKED WITH a function", false)
    .option("--no-materialized-view-extensions", "reject extended views, with Cassandra's messages")
    .option("--no-auto-snapshot", "do not take a snapshot before TRUNCATE or DROP")
    .option("--no-auto-repair", "disable automatic repair")
}

function addRequestOptions(command: Command): void {
  const { casContentionMs, truncateMs } = allTimeouts(DEFAULT_TIMEOUTS)
  command
    .option(
      "--guardrail <name=value>",
      `a limit for roles other than superusers, such as tables_fail_threshold=100; may be repeated`,
      guardrail,
    )
    .option(
      "--read-timeout <ms>",
      "time limit of a read by partition key",
      integer(1, 3_600_000),
      DEFAULT_TIMEOUTS.readMs,
    )
    .option(
      "--range-timeout <ms>",
      "time limit of a read of a token range",
      integer(1, 3_600_000),
      DEFAULT_TIMEOUTS.rangeMs,
    )
    .option("--write-timeout <ms>", "time limit of a write", integer(1, 3_600_000), DEFAULT_TIMEOUTS.writeMs)
    .option(
      "--counter-write-timeout <ms>",
      "time limit of a counter update (default: the write timeout)",
      integer(1, 3_600_000),
    )
    .option(
      "--cas-contention-timeout <ms>",
      "how long a conditional update or a transaction waits for a competing one",
      integer(1, MAX_ATTEMPT_MS),
      casContentionMs,
    )
    .option("--truncate-timeout <ms>", "time limit of TRUNCATE", integer(1, 3_600_000), truncateMs)
    .option(
      "--slow-query-timeout <ms>",
      "list slower requests in system_views.slow_queries; 0 disables it",
      integer(0, 3_600_000),
      DEFAULT_SLOW_QUERY_MS,
    )
    .option(
      "--activity-log <count>",
      "number of recent statements to keep in system_views.activity",
      integer(0, MAX_ACTIVITY),
      0,
    )
}

function addDebugOptions(command: Command): void {
  command
    .option("--testing", "enable fault injection on the admin port: PUT /faults, POST /fault", false)
    .option("--record-requests", "record client requests in requests.jsonl, for chaos; needs --testing", false)
    .addOption(new Option("--disposable", "with --testing: the data is deleted at the end, so skip syncs").hideHelp())
    .addOption(new Option("--faults <json>", "faults to inject from startup").hideHelp())
    .addOption(
      new Option("--log-level <level>", "minimum log level")
        .choices(["DEBUG", "INFO", "WARN", "ERROR"])
        .default("INFO"),
    )
}

/** Validates --release-version. Drivers parse the numbers in it, and some fail if there are none. */
function releaseVersion(text: string): string {
  if (!/^\d+\.\d+(\.\d+)?(-[\w.-]+)?$/.test(text)) throw new InvalidArgumentError("expected a version such as 5.0.6")
  return text
}

/** Parses one `--guardrail name=value` and adds it to those given before. */
function guardrail(text: string, before: GuardrailSettings | undefined): GuardrailSettings {
  const [, name = "", value = ""] = /^(\w+)=(.*)$/.exec(text) ?? []
  try {
    return { ...before, [name]: parseGuardrail(name, value) }
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message)
  }
}
