import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { networkInterfaces, tmpdir } from "node:os"
import { join } from "node:path"
import { afterAll, expect, test } from "vitest"
import { type YamlArgs, readCassandraYaml } from "./cassandra-yaml.ts"

const directory = mkdtempSync(join(tmpdir(), "belvedere-yaml-"))
afterAll(() => rmSync(directory, { recursive: true }))

/** Reads a cassandra.yaml in a directory of its own, next to the files in `others`. */
function read(text: string | Buffer, others: Record<string, string> = {}, commandLine: string[] = []): YamlArgs {
  const conf = mkdtempSync(join(directory, "conf-"))
  for (const [name, content] of Object.entries({ ...others, "cassandra.yaml": text }))
    writeFileSync(join(conf, name), content)
  return readCassandraYaml(join(conf, "cassandra.yaml"), commandLine)
}

function argsOf(...given: Parameters<typeof read>): string {
  return read(...given).args.join(" ")
}

test("settings become command-line arguments, with their units converted", () => {
  expect(
    read(`
cluster_name: 'Test Cluster'
num_tokens: 4
listen_address: localhost
rpc_address: 0.0.0.0
seed_provider:
  - class_name: org.apache.cassandra.locator.SimpleSeedProvider
    parameters:
      - seeds: "10.0.0.1:7000, 10.0.0.2"
data_file_directories:
  - /var/lib/cassandra/data
commitlog_sync_period: 10s
commitlog_segment_size: 32MiB
compaction_throughput: 64MiB/s
read_request_timeout: 5000ms
auto_snapshot: false
`),
  ).toEqual({
    args: [
      "--cluster-name",
      "Test Cluster",
      "--tokens",
      "4",
      "--address",
      "127.0.0.1",
      "--native-address",
      "0.0.0.0",
      "--seeds",
      "10.0.0.1:7000,10.0.0.2",
      "--data",
      "/var/lib/cassandra",
      "--data-volume",
      "named",
      "--configured-path",
      "data_file_directories=/var/lib/cassandra/data",
      "--commitlog-sync-period",
      "10000",
      "--commitlog-segment-size",
      "32",
      "--compaction-throughput",
      "64",
      "--read-timeout",
      "5000",
      "--no-auto-snapshot",
    ],
    ignored: [],
    warnings: [],
  })
})

test("classes are named with and without parameters", () => {
  expect(read("authenticator:\n  class_name: PasswordAuthenticator\nauthorizer: CassandraAuthorizer\n").args).toEqual([
    "--authenticator",
    "PasswordAuthenticator",
    "--authorizer",
    "CassandraAuthorizer",
  ])
  expect(() => read("authenticator: [1]")).toThrow("authenticator must name a class")
})

test("security settings in the file are enabled", () => {
  expect(
    read(`
client_encryption_options: { enabled: true, keystore: node.pem }
server_encryption_options: { internode_encryption: none, keystore: conf/.keystore }
audit_logging_options: { enabled: true, excluded_categories: "QUERY, DML" }
cidr_authorizer: { class_name: CassandraCIDRAuthorizer, parameters: { cidr_authorizer_mode: ENFORCE } }
native_transport_max_concurrent_connections: -1
native_transport_idle_timeout: 1m
native_transport_max_requests_per_second: 10
`),
  ).toEqual({
    args: [
      "--client-encryption-options",
      '{"enabled":"true","keystore":"node.pem"}',
      "--audit-log",
      "AUTH,DCL,DDL,OTHER,ERROR,PREPARE",
      "--cidr-authorizer",
      "CassandraCIDRAuthorizer",
      "--cidr-authorizer-mode",
      "ENFORCE",
      "--native-transport-idle-timeout",
      "60000",
    ],
    ignored: [],
    warnings: [],
  })
})

test("setting names from before Cassandra 4.1 include their unit", () => {
  expect(
    read("read_request_timeout_in_ms: 7000\ncommitlog_segment_size_in_mb: 16\ncompaction_throughput_mb_per_sec: 16"),
  ).toEqual({
    args: ["--read-timeout", "7000", "--commitlog-segment-size", "16", "--compaction-throughput", "16"],
    ignored: [],
    warnings: [],
  })
})

test("settings that match the built-in behaviour pass silently; ignored ones are listed", () => {
  expect(
    read(
      "partitioner: org.apache.cassandra.dht.Murmur3Partitioner\nmaterialized_views_enabled: false\nkey_cache_size:\nfrobnicate: 3\nauto_snapshot: true\n",
    ),
  ).toEqual({
    args: [],
    ignored: ["materialized_views_enabled", "frobnicate"],
    warnings: [expect.stringContaining("ignoring unknown settings: frobnicate")],
  })
  expect(read("")).toEqual({ args: [], ignored: [], warnings: [] })
})

test.each([
  ["auto_snapshot: perhaps", "auto_snapshot must be true or false"],
  ["commitlog_sync_period: 10", "commitlog_sync_period: 10 is not a number with a unit, as in 10000ms"],
  ["commitlog_segment_size: 32MB", "commitlog_segment_size: 32MB is not a number with a unit, as in 32MiB"],
  ["data_file_directories: [[/a]]", "each of data_file_directories must be a single value"],
  ["num_tokens: many", "num_tokens: many is not a number"],
  ["num_tokens: 0", "num_tokens must be at least 1"],
  ["storage_port: 70000", "storage_port must be from 1 to 65535"],
  ["read_request_timeout_in_ms: -5", "read_request_timeout_in_ms must not be negative"],
  ["commitlog_sync: sometimes", "commitlog_sync must be one of periodic, batch, group"],
  ["tables_warn_threshold: few", "tables_warn_threshold must be a whole number"],
  ["audit_logging_options:\n\tenabled: true", "Tabs are not allowed as indentation at line 2"],
  ["# password\naudit_logging_options:\n\tenabled: true", "line 3, column 1 (tab as indent)"],
  ["client_encryption_options: {enable: true}", "unknown setting enable"],
  ["authenticator: com.scylladb.auth.TransitionalAuthenticator", "TransitionalAuthenticator is not supported"],
  ["seed_provider: []", "seed_provider has no seeds"],
  ["- a list", "expected names and values"],
  ["a: [", "Flow sequence"],
  ["role_manager: com.example.LdapRoleManager", "com.example.LdapRoleManager is not supported"],
  ["stream_throughput_outbound: 200", "is not a number with a unit"],
  ["table_count_warn_threshold: many", "many is not a number"],
  ["cas_contention_timeout: soon", "is not a number with a unit"],
  ["listen_interface: missing0", 'Configured listen_interface "missing0" could not be found'],
  ["audit_logging_options:\n\u00a0\u00a0enabled: true", "such as a no-break space"],
  ["audit_logging_options:\nenabled: true", "enabled belongs to a section and must be indented"],
  ["audit_logging_options: true", "must be followed by indented names and values"],
  [
    "audit_logging_options: {enabled: true, included_categories: DDL, excluded_categories: DDL}",
    "leave nothing to log",
  ],
  ["sai_options:\n  authenticator: PasswordAuthenticator", "authenticator is indented under sai_options"],
  ["audit_logging_options:\n  enabled: no\n  authorizer: CassandraAuthorizer", "authorizer is indented under"],
  ["memtable:\n  - client_encryption_options: {enabled: true}", "client_encryption_options is indented under"],
  ["authenticater: PasswordAuthenticator", "did you mean authenticator?"],
  ["Client_Encryption_Option: {enabled: true}", "did you mean client_encryption_options?"],
  ["internode_authenticator: {class_name: MutualTlsInternodeAuthenticator}", "is not supported"],
  ["transparent_data_encryption_options: {enabled: yes}", "encryption at rest is not supported"],
  ["user_info_encryption: {enabled: true}", "encryption at rest is not supported"],
  ["start_native_transport: false", "the client port always opens"],
  ["audit_logging_options: {enabled: y}", "must be true or false"],
  ["enable_user_defined_functions: 0", "must be true or false"],
  ["endpoint_snitch: {}", "must name a class"],
])("%j stops the node", (text, message) => {
  expect(() => read(text)).toThrow(message)
  expect(() => read(text)).toThrow("cassandra.yaml: ")
})

test("every fault has a line in the error", () => {
  expect(() => read("num_tokens: many\nauto_snapshot: perhaps")).toThrow(
    /num_tokens.*\n.*cassandra.yaml: auto_snapshot/,
  )
})

test.each([
  ["auto_snapshot: no", "--no-auto-snapshot"],
  ["auto_snapshot: OFF", "--no-auto-snapshot"],
  ["auto_snapshot: 'false'", "--no-auto-snapshot"],
  ["auto_snapshot: true\nauto_snapshot: false", "--no-auto-snapshot"],
  ["auto_snapshot: false\nauto_snapshot:", ""],
  ["auto_snapshot: ~\nlisten_address: ''\ndata_file_directories: []", ""],
  ["hinted_handoff_enabled: no", "--no-hinted-handoff"],
  ["seed_provider: [{parameters: [{seeds: ''}]}]", "--seeds "],
  ["cluster_name: no", "--cluster-name no"],
  ["cluster_name: 1.10", "--cluster-name 1.10"],
  ["num_tokens: '8'", "--tokens 8"],
  ["default_keyspace_rf: 3", "--default-keyspace-rf 3"],
  ["num_tokens: 010", "--tokens 8"],
  ["num_tokens: !!int 0x10", "--tokens 16"],
  ["read_request_timeout_in_ms: 10_000", "--read-timeout 10000"],
  ["read_request_timeout: &t 3s\nwrite_request_timeout: *t", "--read-timeout 3000 --write-timeout 3000"],
  ["%YAML 1.1\n---\n<<: {cluster_name: no, num_tokens: 2}\nnum_tokens: 4", "--cluster-name no --tokens 4"],
  ["audit_logging_options:\n  enabled: yes", "--audit-log AUTH,DCL,DDL,DML,QUERY,OTHER,ERROR,PREPARE"],
  [
    "audit_logging_options: {enabled: true, included_categories: ERROR, included_keyspaces: [a, b], excluded_users: app}",
    "--audit-log ERROR --audit-included-keyspaces a,b --audit-excluded-users app",
  ],
  ["audit_logging_options: {enabled: false, included_users: 'a b', excluded_users: }", "--audit-included-users a b"],
  ["audit_logging_options: {included_categories: DDL}\naudit_logging_options.enabled: on", "--audit-log DDL"],
  ["seed_provider: {parameters: {seeds: '[::1]:7000, db-1,'}}", "--seeds [::1]:7000,db-1"],
  ["data_file_directories: [/data]", "--data /data --configured-path data_file_directories=/data"],
  ["allow_filtering_enabled: no", "--guardrail allow_filtering_enabled=false"],
  ["read_consistency_levels_warned: {ALL, ONE}", "--guardrail read_consistency_levels_warned=ALL,ONE"],
  ["maximum_timestamp_warn_threshold: 2000us", "--guardrail maximum_timestamp_warn_threshold=2ms"],
  ["native_transport_rate_limiting_enabled: yes", "--native-transport-max-requests-per-second 1000000"],
  ["stream_throughput_outbound: 24MiB/s", "--stream-throughput-outbound 24"],
  ["internode_compression: none", "--internode-compression none"],
  ["compaction_throughput: 0KiB/s", "--compaction-throughput 0"],
  ["cdc_total_space: 0MiB\ncommitlog_sync_period: 0ms\ncommitlog_total_space_in_mb: -1", ""],
  ["commitlog_sync_group_window_in_ms: 1.5", "--commitlog-sync-group-window 2"],
  ["stream_throughput_outbound_megabits_per_sec: 200", "--stream-throughput-outbound 24"],
  ["enable_user_defined_functions: false", "--no-user-defined-functions"],
  ["user_defined_function_fail_timeout: 900", "--function-timeout 900"],
  ["native_transport_max_concurrent_requests_in_bytes: 2097152", "--native-transport-max-request-data-in-flight 2"],
  ["native_transport_max_concurrent_requests_in_bytes_per_ip: -1", ""],
  ["keyspace_count_warn_threshold: 40", "--guardrail keyspaces_warn_threshold=35"],
  ["table_count_warn_threshold: 150", "--guardrail tables_warn_threshold=102"],
  ["compaction_large_partition_warning_threshold_mb: 100", "--guardrail partition_size_warn_threshold=100MiB"],
  ["compaction_tombstone_warning_threshold: 9", "--guardrail partition_tombstones_warn_threshold=9"],
])("%j gives %j", (text, args) => {
  expect(argsOf(text)).toBe(args)
  expect(read(text)).toMatchObject({ ignored: [], warnings: [] })
})

test.each([
  [
    "data_file_directories: [a/data, b/data]",
    "--data a --data-volume named --configured-path data_file_directories=a/data",
    "only the first directory, and not b/data",
  ],
  ["file_cache_size: 0MiB", "--file-cache-size 1", "using 1MiB, the minimum"],
  ["compaction_throughput: 10KiB/s", "--compaction-throughput 1", "using 1MiB/s, the minimum"],
  ["num_tokens: 1024", "--tokens 256", "using 256, the maximum"],
  ["read_request_timeout: 1s\nread_request_timeout_in_ms: 20", "--read-timeout 20", "overrides read_request_timeout"],
  [
    "authenticator: AllowAllAuthenticator\nauthenticator: PasswordAuthenticator",
    "--authenticator PasswordAuthenticator",
    "authenticator is repeated",
  ],
  ["role_manager: {class_name: CassandraRoleManager, parameters: {a: 1}}", "", "ignoring the parameters a"],
  ["audit_logging_options: {enable: true}", "", "there is no audit log"],
  [
    "audit_logging_options: {enabled: true, included_categories: DDL, roll_cycle: HOURLY}",
    "--audit-log DDL",
    "ignoring roll_cycle",
  ],
  ["audit: table\naudit_categories: DDL,ADMIN", "--audit-log DDL,OTHER", "written to audit.log"],
  ["client_encryption_options: {enabled: no, require_client_auth: yes}", "", "ignoring require_client_auth"],
  ["server_encryption_options: {enabled: true}", "", "because internode_encryption is none"],
  ["client_encryption_options: {keystore: a.pem}", "", "ignoring keystore: there is no TLS"],
  ["server_encryption_options: {certificate: a.pem}", "", "ignoring certificate: there is no TLS"],
  [
    "client_encryption_options:\n  enabled: true\n  enabled: false",
    "",
    "client_encryption_options.enabled is repeated",
  ],
  ["audit_logging_options.enabled: true\naudit_logging_options: {enabled: false}", "", "options.enabled is repeated"],
  ["native_transport_port_ssl: 9142", "", "ignoring native_transport_port_ssl"],
  ["enable_scripted_user_defined_functions: false", "", "only user_defined_functions_enabled: false disables"],
  ["rpc_address: ::1\nrpc_interface: lo", "--native-address ::1", "Set rpc_address OR rpc_interface, not both"],
  ["\u00a0num_tokens: 4", "", "ignoring unknown settings"],
  ["client_encryption_options: {enabled: false, require_client_auth: required}", "", "ignoring require_client_auth"],
  ["partition_denylist_enabled: true", "", "no partition is denied"],
  ["crypto_provider: [{class_name: com.example.Fips}]", "", "ignoring crypto_provider"],
])("%j gives %j and a warning", (text, args, warning) => {
  expect(argsOf(text)).toBe(args)
  expect(read(text)).toMatchObject({ warnings: [expect.stringContaining(warning)] })
})

test("an interface gives its address", () => {
  const [name] = Object.entries(networkInterfaces()).find(([, all]) => all?.[0]?.address === "127.0.0.1") ?? []
  expect(argsOf(`listen_interface: ${name}\nrpc_interface: ${name}`)).toBe(
    "--address 127.0.0.1 --native-address 127.0.0.1",
  )
})

const CLEAN = "cluster_name: Café # é\naudit_logging_options:\n  enabled: true\n  included_categories: DDL\n"

test.each([
  ["a byte order mark", `\ufeff${CLEAN}`],
  ["CRLF", CLEAN.replaceAll("\n", "\r\n")],
  ["CR", CLEAN.replaceAll("\n", "\r")],
  ["tabs around values", CLEAN.replaceAll(": ", ":\t").replace("true", "true\t")],
  ["UTF-16LE", Buffer.from(`\ufeff${CLEAN}`, "utf16le")],
  ["UTF-16BE", Buffer.from(`\ufeff${CLEAN}`, "utf16le").swap16()],
])("a file with %s gives the same settings", (_, content) => {
  expect(read(content)).toEqual({
    args: ["--cluster-name", "Café", "--audit-log", "DDL"],
    ignored: [],
    warnings: [],
  })
})

test("a file in Latin-1 is refused with the line", () => {
  expect(() => read(Buffer.from(CLEAN, "latin1"))).toThrow(":1: the text is not valid UTF-8: save it as UTF-8")
})

const PLACES = {
  "cassandra-rackdc.properties": "\ufeff# dc=no\r\ndc=dc1\r\nrack : r7 # top\r\ndc = dc2 \r\n",
  "cassandra-topology.properties": "10.1.2.3=east:a\nfd00\\:\\:1=north:b\ndefault=west:c\n",
}

test.each([
  ["", [], "--data-center dc2 --rack r7"],
  ["GossipingPropertyFileSnitch", [], "--data-center dc2 --rack r7"],
  ["SimpleSnitch", [], ""],
  ["org.apache.cassandra.locator.SimpleSnitch", [], ""],
  ["SimpleSnitch", ["--endpoint-snitch", "GossipingPropertyFileSnitch"], "--data-center dc2 --rack r7"],
  ["", ["--endpoint-snitch=org.apache.cassandra.locator.SimpleSnitch"], ""],
  ["PropertyFileSnitch", ["--address", "10.1.2.3"], "--data-center east --rack a"],
  ["PropertyFileSnitch", ["--broadcast-address=fd00::1", "--address", "10.1.2.3"], "--data-center north --rack b"],
  ["PropertyFileSnitch", [], "--data-center west --rack c"],
  ["RackInferringSnitch", ["--address", "10.1.2.3"], "--data-center 1 --rack 2"],
])("the snitch %j with %j gives %j", (snitch, commandLine, args) => {
  const result = read(`endpoint_snitch: ${snitch}`, PLACES, commandLine)
  expect([result.args.join(" "), result.warnings]).toEqual([args, []])
})

test("initial_location_provider decides like the snitch that it replaces", () => {
  expect(argsOf("initial_location_provider: SimpleLocationProvider", PLACES)).toBe("")
  expect(argsOf("initial_location_provider: TopologyFileLocationProvider", PLACES)).toBe("--data-center west --rack c")
})

test("a cloud snitch falls back to cassandra-rackdc.properties, with a warning", () => {
  expect(read("endpoint_snitch: Ec2Snitch", PLACES)).toMatchObject({
    args: ["--data-center", "dc2", "--rack", "r7"],
    warnings: [expect.stringContaining("Ec2Snitch cannot place this node")],
  })
})

test.each(["constructor", "toString", "__proto__", "valueOf_in_ms"])("%s is an unknown setting", (name) => {
  expect(read(`${name}: 1`).ignored).toEqual([name])
})

test("an inherited property is not a unit", () => {
  expect(() => read("read_request_timeout: 5constructor")).toThrow("is not a number with a unit")
})

test.each([
  "password_policy: {validator_class_name: CassandraPasswordValidator}",
  "role_name_policy: {generator_class_name: Other}",
  "pasword_policy: {length_warn: 12}",
  "sai_options: {password_policy: {length_warn: 12}}",
])("%s stops a node only in a dialect that has the policies", (line) => {
  const inCassandra6 = `${line}\ndialect: cassandra-6`
  expect(read(line)).toMatchObject({ args: [], ignored: [line.replace(/:.*/, "")] })
  expect(() => read(inCassandra6, {}, ["--dialect=scylla"])).not.toThrow()
  expect(() => read(inCassandra6)).toThrow("cassandra.yaml: ")
  expect(() => read(line, {}, ["--dialect", "cassandra-6"])).toThrow("cassandra.yaml: ")
})

test("a policy without values is off", () => {
  expect(read("dialect: cassandra-6\npassword_policy: {}\nrole_name_policy:\n  generator_class_name:")).toMatchObject({
    args: ["--dialect", "cassandra-6"],
  })
})
