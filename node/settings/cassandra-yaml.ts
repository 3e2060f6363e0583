// Implements `belvedere node --config cassandra.yaml` by translating the supported settings into command-line
// arguments. They are placed before the user's own arguments, which therefore override them.
//
// Users mount complete files written for Cassandra into containers, so unknown settings are only listed in one warning.
// So is a setting in FIXED_SETTINGS that has another value. A supported setting with an invalid value prevents the node
// from starting.
import { existsSync, readFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { chosenCategories } from "../../coordinator/statements/audit.ts"
import { GUARDRAIL_SETTINGS } from "../../coordinator/guardrails/guardrail-settings.ts"
import { pushAll } from "../../data/arrays.ts"
import { ownValue } from "../../data/own-value.ts"
import { SIZE_UNITS, TIME_UNITS, inUnit } from "../../data/units.ts"
import { parseYaml } from "./parse-yaml.ts"

export interface YamlArgs {
  readonly args: readonly string[]
  /** The names of the settings that Belvedere ignores. */
  readonly ignored: readonly string[]
}

/**
 * Converts a setting to command-line arguments. Returns null if the value asks for the default behaviour. Throws an
 * Error that explains why the value is invalid.
 */
type Convert = (value: unknown, setting: string, file?: Section) => readonly string[] | null
type Section = Readonly<Record<string, unknown>>

const MEBIBYTE = 1024 ** 2

const SETTINGS: Readonly<Record<string, Convert>> = {
  cluster_name: text("--cluster-name"),
  num_tokens: text("--tokens"),
  join_ring: flag({ no: "--no-join-ring" }),
  listen_address: address("--address"),
  broadcast_address: address("--broadcast-address"),
  rpc_address: address("--native-address"),
  broadcast_rpc_address: address("--broadcast-native-address"),
  storage_port: text("--listen-port"),
  native_transport_port: text("--native-port"),
  seed_provider: (value) => {
    const seeds = (value as { parameters?: { seeds?: unknown }[] }[] | null)?.[0]?.parameters?.[0]?.seeds
    if (typeof seeds !== "string") throw new Error("seed_provider has no seeds")
    return [
      "--seeds",
      seeds
        .split(",")
        .map((seed) => seed.trim())
        .join(","),
    ]
  },
  // A node keeps all its files under one directory. In Cassandra's layout, that is the parent of `data`.
  data_file_directories: (value) => {
    const [first, second] = Array.isArray(value) ? (value as unknown[]) : []
    if (typeof first !== "string" || second !== undefined)
      throw new Error("data_file_directories must name one directory")
    return ["--data", first.replace(/\/data\/?$/, "")]
  },
  commitlog_sync: text("--commitlog-sync"),
  commitlog_sync_period: duration("--commitlog-sync-period"),
  commitlog_sync_group_window: duration("--commitlog-sync-group-window"),
  commitlog_segment_size: mebibytes("--commitlog-segment-size"),
  commitlog_total_space: mebibytes("--commitlog-total-space"),
  memtable_heap_space: mebibytes("--memtable-space"),
  commit_failure_policy: text("--commit-failure-policy"),
  disk_failure_policy: text("--disk-failure-policy"),
  file_cache_size: mebibytes("--file-cache-size"),
  concurrent_compactors: text("--concurrent-compactors"),
  compaction_throughput: (value, setting) =>
    mebibytes("--compaction-throughput")(String(value).replace(/\/s$/, ""), setting),
  max_hint_window: duration("--max-hint-window"),
  max_hints_size_per_host: mebibytes("--max-hints-size-per-host"),
  max_view_backlog_size: mebibytes("--max-view-backlog-size"),
  catch_up_rate: text("--catch-up-rate"),
  max_pending_view_updates: text("--max-pending-view-updates"),
  cdc_enabled: flag({ no: "--no-cdc" }),
  cdc_total_space: mebibytes("--cdc-total-space"),
  cdc_block_writes: flag({ no: "--no-cdc-block-writes" }),
  auto_snapshot: flag({ no: "--no-auto-snapshot" }),
  user_defined_functions_enabled: flag({ no: "--no-user-defined-functions" }),
  user_defined_functions_fail_timeout: duration("--function-timeout"),
  dynamic_data_masking_enabled: flag({ yes: "--dynamic-data-masking" }),
  materialized_view_extensions_enabled: flag({ no: "--no-materialized-view-extensions" }),
  authenticator: className("--authenticator"),
  authorizer: className("--authorizer"),
  network_authorizer: className("--network-authorizer"),
  cidr_authorizer: (value, setting) => {
    const { cidr_authorizer_mode: mode = "MONITOR", cidr_checks_for_superusers: forAll } = ((value as Section)[
      "parameters"
    ] ?? {}) as Section
    const superusers = String(forAll) === "true" ? ["--cidr-checks-for-superusers"] : []
    return [
      ...(className("--cidr-authorizer")(value, setting) ?? []),
      "--cidr-authorizer-mode",
      String(mode),
      ...superusers,
    ]
  },
  client_encryption_options: (value) =>
    (value as Section)["enabled"] === false ? null : ["--client-encryption-options", JSON.stringify(value)],
  server_encryption_options: (value) => {
    const { legacy_ssl_storage_port_enabled: _, ...options } = value as Section
    return options["internode_encryption"] === "none" ? null : ["--server-encryption-options", JSON.stringify(options)]
  },
  audit_logging_options: (value) => {
    const { enabled, included_categories: included, excluded_categories: excluded } = value as Section
    return enabled === true
      ? ["--audit-log", chosenCategories(String(included ?? ""), String(excluded ?? "")).join(",")]
      : null
  },
  native_transport_max_concurrent_connections: limit(text("--native-transport-max-concurrent-connections")),
  native_transport_max_concurrent_connections_per_ip: limit(
    text("--native-transport-max-concurrent-connections-per-ip"),
  ),
  native_transport_max_request_data_in_flight: mebibytes("--native-transport-max-request-data-in-flight"),
  native_transport_max_frame_size: mebibytes("--native-transport-max-frame-size"),
  native_transport_idle_timeout: limit(duration("--native-transport-idle-timeout")),
  native_transport_rate_limiting_enabled: flag({}),
  native_transport_max_requests_per_second: (value, _, file) =>
    file?.["native_transport_rate_limiting_enabled"] === true
      ? ["--native-transport-max-requests-per-second", String(value)]
      : null,
  ...Object.fromEntries(
    GUARDRAIL_SETTINGS.map((name) => [name, (value: unknown) => ["--guardrail", `${name}=${String(value)}`]]),
  ),
  read_request_timeout: duration("--read-timeout"),
  range_request_timeout: duration("--range-timeout"),
  write_request_timeout: duration("--write-timeout"),
  slow_query_log_timeout: duration("--slow-query-timeout"),
}

/** Settings that cannot be changed in Belvedere, with the values that match its behaviour and so cause no warning. */
const FIXED_SETTINGS: Readonly<Record<string, readonly unknown[]>> = {
  partitioner: ["org.apache.cassandra.dht.Murmur3Partitioner", "Murmur3Partitioner"],
  endpoint_snitch: ["SimpleSnitch", "GossipingPropertyFileSnitch"],
  start_native_transport: [true],
  hinted_handoff_enabled: [true],
  materialized_views_enabled: [true],
  sasi_indexes_enabled: [true],
  auto_bootstrap: [true],
}

/** Before Cassandra 4.1, setting names ended in their unit. This maps those suffixes to units. */
const OLD_UNITS: Readonly<Record<string, string>> = {
  _in_ms: "ms",
  _in_mb: "MiB",
  _mb: "MiB",
  _in_kb: "KiB",
  _mb_per_sec: "MiB/s",
}

/** Reads a cassandra.yaml as command-line arguments. Throws an Error that names the file and the invalid setting. */
export function readCassandraYaml(path: string): YamlArgs {
  let settings: unknown
  try {
    settings = parseYaml(readFileSync(path, "utf8"))
  } catch (error) {
    throw new Error(`${path}: ${(error as Error).message}`)
  }
  if (settings !== null && (typeof settings !== "object" || Array.isArray(settings)))
    throw new Error(`${path}: expected names and values`)
  const args: string[] = []
  const ignored: string[] = []
  for (const [nameInFile, value] of Object.entries(settings ?? {})) {
    // A setting without a value means Cassandra's default.
    if (value === null) continue
    const [setting, withUnit] = toCurrentSetting(nameInFile, value)
    const convert = ownValue(SETTINGS, setting)
    try {
      if (convert !== undefined) pushAll(args, convert(withUnit, setting, settings as Section) ?? [])
      else if (ownValue(FIXED_SETTINGS, setting)?.includes(value) !== true) ignored.push(nameInFile)
    } catch (error) {
      throw new Error(`${path}: ${(error as Error).message}`)
    }
  }
  return { args: [...args, ...rackDcArgs(join(dirname(path), "cassandra-rackdc.properties"))], ignored }
}

/** Converts a setting from its name before Cassandra 4.1 to the current name, moving the unit into the value. */
function toCurrentSetting(nameInFile: string, value: unknown): readonly [string, unknown] {
  if (Object.hasOwn(SETTINGS, nameInFile)) return [nameInFile, value]
  const suffix = Object.keys(OLD_UNITS).find(
    (each) => nameInFile.endsWith(each) && Object.hasOwn(SETTINGS, nameInFile.slice(0, -each.length)),
  )
  return suffix === undefined
    ? [nameInFile, value]
    : [nameInFile.slice(0, -suffix.length), `${String(value)}${OLD_UNITS[suffix] as string}`]
}

/** Converts dc= and rack= in cassandra-rackdc.properties, the file of GossipingPropertyFileSnitch, to arguments. */
function rackDcArgs(path: string): string[] {
  if (!existsSync(path)) return []
  const text = readFileSync(path, "utf8")
  const value = (name: string): string | undefined => new RegExp(`^\\s*${name}\\s*=\\s*(\\S+)`, "m").exec(text)?.[1]
  const [dataCenter, rack] = [value("dc"), value("rack")]
  return [
    ...(dataCenter === undefined ? [] : ["--data-center", dataCenter]),
    ...(rack === undefined ? [] : ["--rack", rack]),
  ]
}

function text(option: string): Convert {
  return (value, setting) => {
    if (typeof value === "object") throw new Error(`${setting} must be a single value`)
    return [option, String(value)]
  }
}

/**
 * Converts a class setting. It is a class name or, since Cassandra 5, an object with `class_name` and parameters. The
 * parameters are ignored here.
 */
function className(option: string): Convert {
  return (value, setting) => {
    const name = typeof value === "object" ? (value as { class_name?: unknown }).class_name : value
    if (typeof name !== "string") throw new Error(`${setting} must name a class`)
    return [option, name]
  }
}

/**
 * Converts an address setting. Addresses are bound as written, except that `localhost`, the only name that is sure to
 * mean this machine, becomes 127.0.0.1.
 */
function address(option: string): Convert {
  return (value) => [option, value === "localhost" ? "127.0.0.1" : String(value)]
}

function flag({ yes, no }: { readonly yes?: string; readonly no?: string }): Convert {
  return (value, setting) => {
    if (typeof value !== "boolean") throw new Error(`${setting} must be true or false`)
    const option = value ? yes : no
    return option === undefined ? null : [option]
  }
}

/** Wraps the converter of a limit, for which zero or a negative value means no limit. */
function limit(convert: Convert): Convert {
  return (value, setting) => (Number.parseInt(String(value)) <= 0 ? null : convert(value, setting))
}

function duration(option: string): Convert {
  return (value, setting) => [option, String(inUnit(value, setting, TIME_UNITS, "10000ms"))]
}

function mebibytes(option: string): Convert {
  return (value, setting) => [option, String(inUnit(value, setting, SIZE_UNITS, "32MiB") / MEBIBYTE)]
}
