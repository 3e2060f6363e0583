// The settings of cassandra.yaml that Belvedere reads, except those for security (yaml-security.ts).
// Those for directories and copies are in yaml-data.ts.
import { networkInterfaces } from "node:os"
import { GUARDRAIL_SETTINGS, parseGuardrail } from "../../coordinator/guardrails/guardrail-settings.ts"
import { MAX_ATTEMPT_MS } from "../../coordinator/paxos/lifetimes.ts"
import { DIALECT_NAMES } from "../../data/schema/dialect.ts"
import { ownValue } from "../../data/support/own-value.ts"
import { INTERNODE_COMPRESSIONS } from "./config.ts"
import {
  type Convert,
  choice,
  count,
  described,
  duration,
  flag,
  ifPositive,
  kibibytes,
  mebibytes,
  port,
  text,
} from "./yaml-converters.ts"
import { DATA_SETTINGS } from "./yaml-data.ts"
import { booleanOf, integerOf, isOn, listOf, parametersOf, textOf } from "./yaml-values.ts"

const HOUR_MS = 3_600_000
/** The limit of most sizes, in mebibytes. */
const TEBIBYTE = 1_048_576
/** Cassandra raises shorter request timeouts to 10 ms. */
const TIMEOUT_RANGE = [10, HOUR_MS] as const

const CLUSTER: Readonly<Record<string, Convert>> = {
  cluster_name: text("--cluster-name"),
  dialect: choice("--dialect", DIALECT_NAMES),
  num_tokens: count("--tokens", [1, 256]),
  default_keyspace_rf: count("--default-keyspace-rf", [1, 1000]),
  join_ring: flag({ no: "--no-join-ring" }),
  listen_address: address("--address"),
  listen_interface: interfaceAddress("--address", "listen"),
  listen_interface_prefer_ipv6: described("use an IPv6 address of listen_interface, if it has one", flag({})),
  broadcast_address: address("--broadcast-address"),
  rpc_address: address("--native-address"),
  rpc_interface: interfaceAddress("--native-address", "rpc"),
  rpc_interface_prefer_ipv6: described("use an IPv6 address of rpc_interface, if it has one", flag({})),
  broadcast_rpc_address: address("--broadcast-native-address"),
  storage_port: port("--listen-port"),
  internode_compression: choice("--internode-compression", INTERNODE_COMPRESSIONS),
  native_transport_port: port("--native-port"),
  seed_provider: (value, { setting }) => {
    const { seeds } = parametersOf(value, setting)
    if (seeds === undefined) throw new Error("seed_provider has no seeds")
    return ["--seeds", listOf(seeds, "seeds").join(",")]
  },
  // ScyllaDB has settings for what is a system property in Cassandra.
  replace_address: text("--replace"),
  replace_address_first_boot: text("--replace"),
  replace_node_first_boot: text("--replace"),
  // The snitch is applied last (snitch.ts), because it may need the node's address.
  endpoint_snitch: () => [],
  initial_location_provider: described(
    "without endpoint_snitch, chooses the snitch: SimpleLocationProvider, RackDCFileLocationProvider or TopologyFileLocationProvider",
    () => [],
  ),
}

const STORAGE: Readonly<Record<string, Convert>> = {
  commitlog_sync: choice("--commitlog-sync", ["periodic", "batch", "group"]),
  commitlog_sync_period: ifPositive(duration("--commitlog-sync-period", [1, HOUR_MS])),
  commitlog_sync_group_window: ifPositive(duration("--commitlog-sync-group-window", [1, 60_000])),
  commitlog_segment_size: mebibytes("--commitlog-segment-size", [1, 2047]),
  max_mutation_size: ifPositive(kibibytes("--max-mutation-size", [1, 2 ** 31])),
  commitlog_total_space: mebibytes("--commitlog-total-space", [1, TEBIBYTE]),
  memtable_heap_space: mebibytes("--memtable-space", [1, 65536]),
  commit_failure_policy: choice("--commit-failure-policy", ["stop", "stop_commit", "ignore", "die"]),
  disk_failure_policy: choice("--disk-failure-policy", ["stop", "stop_paranoid", "best_effort", "ignore", "die"]),
  file_cache_size: mebibytes("--file-cache-size", [1, TEBIBYTE]),
  vector_cache_size: mebibytes("--vector-cache-size", [0, 16 * TEBIBYTE]),
  concurrent_compactors: count("--concurrent-compactors", [1, 64]),
  compaction_throughput: mebibytes("--compaction-throughput", [0, TEBIBYTE], "/s"),
  stream_throughput_outbound: mebibytes("--stream-throughput-outbound", [0, TEBIBYTE], "/s"),
  max_hint_window: duration("--max-hint-window", [0, 2 ** 40]),
  max_hints_size_per_host: mebibytes("--max-hints-size-per-host", [0, TEBIBYTE]),
  max_view_backlog_size: mebibytes("--max-view-backlog-size", [1, TEBIBYTE]),
  catch_up_rate: count("--catch-up-rate", [0, 1e9]),
  max_pending_view_updates: count("--max-pending-view-updates", [1, 2 ** 31]),
  cdc_enabled: flag({ no: "--no-cdc" }),
  cdc_total_space: ifPositive(mebibytes("--cdc-total-space", [1, TEBIBYTE])),
  cdc_block_writes: flag({ no: "--no-cdc-block-writes" }),
  auto_snapshot: flag({ no: "--no-auto-snapshot" }),
}

const REQUESTS: Readonly<Record<string, Convert>> = {
  user_defined_functions_enabled: flag({ no: "--no-user-defined-functions" }),
  user_defined_functions_fail_timeout: duration("--function-timeout", [1, 60_000]),
  dynamic_data_masking_enabled: flag({ yes: "--dynamic-data-masking" }),
  materialized_view_extensions_enabled: flag({ no: "--no-materialized-view-extensions" }),
  read_request_timeout: duration("--read-timeout", TIMEOUT_RANGE),
  range_request_timeout: duration("--range-timeout", TIMEOUT_RANGE),
  write_request_timeout: duration("--write-timeout", TIMEOUT_RANGE),
  counter_write_request_timeout: duration("--counter-write-timeout", TIMEOUT_RANGE),
  cas_contention_timeout: duration("--cas-contention-timeout", [TIMEOUT_RANGE[0], MAX_ATTEMPT_MS]),
  truncate_request_timeout: duration("--truncate-timeout", TIMEOUT_RANGE),
  slow_query_log_timeout: duration("--slow-query-timeout", [0, HOUR_MS]),
  ...Object.fromEntries(GUARDRAIL_SETTINGS.map((name) => [name, guardrail(name)])),
}

export const SETTINGS: Readonly<Record<string, Convert>> = {
  ...CLUSTER,
  ...DATA_SETTINGS,
  ...STORAGE,
  ...REQUESTS,
  // ScyllaDB also allows a list of data centres, which has no effect here.
  hinted_handoff_enabled: (value, context) =>
    /^(false|no|off)$/i.test(String(value)) ? ["--no-hinted-handoff"] : alwaysOn(value, context),
  materialized_views_enabled: described("always on; false has no effect", alwaysOn),
  sasi_indexes_enabled: described("always on; false has no effect", alwaysOn),
  auto_bootstrap: described("always on: a new node streams its ranges even with false", alwaysOn),
}

/** Converts the switch of a feature that cannot be disabled. */
function alwaysOn(value: unknown, { ignore }: Parameters<Convert>[1]): string[] {
  if (!/^(true|yes|on)$/i.test(String(value))) ignore()
  return []
}

function address(option: string): Convert {
  return (value, { setting }) => {
    const host = textOf(value, setting).trim()
    return [option, host === "localhost" ? "127.0.0.1" : host]
  }
}

/** Converts the name of a network interface to its first address of the preferred family, or else of the other. */
function interfaceAddress(option: string, prefix: "listen" | "rpc"): Convert {
  return (value, { setting, file, warn }) => {
    if (file[`${prefix}_address`] !== undefined) {
      warn(`Set ${prefix}_address OR ${setting}, not both; ignoring ${setting}`)
      return []
    }
    const name = textOf(value, setting)
    const family = isOn(file, `${setting}_prefer_ipv6`, setting) ? "IPv6" : "IPv4"
    // Other hosts cannot use a link-local address without knowing their own interface to it.
    const addresses = (ownValue(networkInterfaces(), name) ?? []).filter(({ address }) => !address.startsWith("fe80:"))
    const found = addresses.find((each) => each.family === family) ?? addresses[0]
    if (found === undefined) throw new Error(`Configured ${setting} "${name}" could not be found, or has no address`)
    return [option, found.address]
  }
}

function guardrail(name: string): Convert {
  return (value, { setting }) => {
    const text = guardrailText(name, value, setting)
    // Parse the value here too, so that an error names the file.
    parseGuardrail(name, text)
    return ["--guardrail", `${name}=${text}`]
  }
}

function guardrailText(name: string, value: unknown, setting: string): string {
  if (/^(table_properties|\w+_consistency_levels)_/.test(name)) return listOf(value, setting).join(",")
  if (/_(enabled|warned)$/.test(name)) return String(booleanOf(value, setting))
  const text = textOf(value, setting).trim()
  const micros = /^(\d+)[uµ]s$/.exec(text)?.[1]
  if (micros !== undefined) return `${Math.ceil(Number(micros) / 1000)}ms`
  return /^([-+]?[\d_]+|0x[\da-f_]+)$/i.test(text) ? String(BigInt(integerOf(text, setting))) : text
}
