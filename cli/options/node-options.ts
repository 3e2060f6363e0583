// The options of `belvedere node`, except those for storage and security, which node/settings/ defines.
import { isIP } from "node:net"
import { type Command, InvalidArgumentError, Option } from "commander"
import { DEFAULT_TIMEOUTS } from "../../coordinator/requests/coordinator-deps.ts"
import { DEFAULT_SLOW_QUERY_MS } from "../../coordinator/requests/slow-queries.ts"
import { type GuardrailSettings, parseGuardrail } from "../../coordinator/guardrails/guardrail-settings.ts"
import { MAX_ACTIVITY } from "../../coordinator/statements/activity-log.ts"
import { DEFAULT_SCRIPT_LIMITS } from "../../cql/scripts/script-host.ts"
import { directoryPath } from "./path-option.ts"
import { integer } from "./integer-option.ts"
import { DEFAULTS } from "../../node/settings/config.ts"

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
  command
    .option("--config <file>", "a cassandra.yaml; options given here win over it")
    .addOption(new Option("--ignored-settings <names>").hideHelp())
    .option("--data <directory>", "where the node keeps its data", directoryPath, ".belvedere/node1")
    .option(
      "--nodes <count>",
      "so many nodes, one for each core: in node1, node2 ... of the directory, on ports that count up",
      integer(1, 100),
      1,
    )
    .option(
      "--addresses <list>",
      "with --nodes: an address for each, and the same client and internode ports",
      (text) => text.split(",").map(ip),
    )
}

function addAddressOptions(command: Command): void {
  command
    .option(
      "--broadcast-native-address <address>",
      "where clients are told to find the client port, if it is mapped",
      ip,
    )
    .option("--broadcast-native-port <port>", "the same for its number", integer(1, 65535))
    .option("--address <address>", "address for clients and other nodes", "127.0.0.1")
    .option("--broadcast-address <address>", "what others are told; the address unless given")
    .option("--native-address <address>", "address for clients, or 0.0.0.0 for all; the address unless given")
    .option("--native-port <port>", "client port", integer(1, 65535), DEFAULTS.nativePort)
    .option("--listen-port <port>", "port between nodes", integer(1, 65535), DEFAULTS.listenPort)
    .option("--admin-address <address>", "admin HTTP address", "127.0.0.1")
    .option("--admin-port <port>", "admin HTTP port", integer(1, 65535), DEFAULTS.adminPort)
}

function addMembershipOptions(command: Command): void {
  command
    .option(
      "--seeds <list>",
      "address:port of nodes to join, comma separated; a new cluster begins at the first when all are empty",
    )
    .option("--begin", "begin a new cluster at once if the data directory is empty")
    .addOption(
      new Option("--node-number <number>", "the number that the node asks for when it joins")
        .argParser(integer(1, 65535))
        .hideHelp(),
    )
    .option(
      "--replace <node>",
      "address or host id of a dead node whose place this one takes, if the data directory is empty",
    )
    .addOption(
      new Option(
        "--on-stale-data <action>",
        "if the cluster refuses the data directory: stream the data again, or serve from it",
      ).choices(["replace", "keep"]),
    )
    .option("--cluster-name <name>", "nodes of another name are refused", DEFAULTS.clusterName)
    .option(
      "--release-version <version>",
      "the release of Cassandra that clients are told",
      releaseVersion,
      DEFAULTS.releaseVersion,
    )
    .option("--data-center <name>", "data centre", DEFAULTS.dataCenter)
    .option("--rack <name>", "rack", DEFAULTS.rack)
    .option("--tokens <count>", "tokens of this node when it joins", integer(1, 256), DEFAULTS.tokensPerNode)
    .option("--no-join-ring", "own no data and only coordinate requests, until nodetool join")
}

function addFeatureOptions(command: Command): void {
  command
    .option(
      "--memtable-space <mebibytes>",
      "memory for rows not yet in SSTables",
      integer(1, 65536),
      DEFAULTS.memtableSpaceBytes / 1048576,
    )
    .option("--no-user-defined-functions", "refuse CREATE FUNCTION, and calls of functions made before")
    .option(
      "--function-timeout <ms>",
      "how long user-defined functions may take for one write or one row",
      integer(1, 60_000),
      DEFAULT_SCRIPT_LIMITS.failTimeoutMs,
    )
    .option("--dynamic-data-masking", "let columns be MASKED WITH a function", false)
    .option("--no-materialized-view-extensions", "refuse views that Cassandra refuses, in its words")
    .option("--no-auto-snapshot", "truncate and drop tables without a snapshot of them")
    .option("--no-auto-repair", "repair replicas only when told to")
}

function addRequestOptions(command: Command): void {
  command
    .option(
      "--guardrail <name=value>",
      `a limit for roles that are no superusers, as in tables_fail_threshold=100; may be repeated`,
      guardrail,
    )
    .option("--read-timeout <ms>", "read_request_timeout", integer(1, 3_600_000), DEFAULT_TIMEOUTS.readMs)
    .option("--range-timeout <ms>", "range_request_timeout", integer(1, 3_600_000), DEFAULT_TIMEOUTS.rangeMs)
    .option("--write-timeout <ms>", "write_request_timeout", integer(1, 3_600_000), DEFAULT_TIMEOUTS.writeMs)
    .option(
      "--slow-query-timeout <ms>",
      "requests that take longer are in system_views.slow_queries; 0: none",
      integer(0, 3_600_000),
      DEFAULT_SLOW_QUERY_MS,
    )
    .option(
      "--activity-log <count>",
      "keep so many of the last statements in system_views.activity",
      integer(0, MAX_ACTIVITY),
      0,
    )
}

function addDebugOptions(command: Command): void {
  command
    .option("--testing", "take faults on the admin port: PUT /faults, POST /fault", false)
    .addOption(new Option("--faults <json>", "the faults to start with").hideHelp())
    .addOption(
      new Option("--log-level <level>", "least level of what is logged")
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

function ip(text: string): string {
  if (text === "localhost") return "127.0.0.1"
  if (isIP(text) === 0) throw new InvalidArgumentError("expected an IP address")
  return text
}
