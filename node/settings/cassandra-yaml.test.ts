import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { afterAll, expect, test } from "vitest"
import { type YamlArgs, readCassandraYaml } from "./cassandra-yaml.ts"

const directory = mkdtempSync(join(tmpdir(), "belvedere-yaml-"))
afterAll(() => rmSync(directory, { recursive: true }))

function read(text: string): YamlArgs {
  const path = join(directory, "cassandra.yaml")
  writeFileSync(path, text)
  return readCassandraYaml(path)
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
      '{"enabled":true,"keystore":"node.pem"}',
      "--audit-log",
      "AUTH,DCL,DDL,OTHER",
      "--cidr-authorizer",
      "CassandraCIDRAuthorizer",
      "--cidr-authorizer-mode",
      "ENFORCE",
      "--native-transport-idle-timeout",
      "60000",
    ],
    ignored: [],
  })
})

test("setting names from before Cassandra 4.1 include their unit", () => {
  expect(
    read("read_request_timeout_in_ms: 7000\ncommitlog_segment_size_in_mb: 16\ncompaction_throughput_mb_per_sec: 16"),
  ).toEqual({
    args: ["--read-timeout", "7000", "--commitlog-segment-size", "16", "--compaction-throughput", "16"],
    ignored: [],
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
  })
  expect(read("")).toEqual({ args: [], ignored: [] })
})

test.each([
  ["auto_snapshot: perhaps", "auto_snapshot must be true or false"],
  ["commitlog_sync_period: 10", "commitlog_sync_period: 10 is not a number with a unit, as in 10000ms"],
  ["commitlog_segment_size: 32MB", "commitlog_segment_size: 32MB is not a number with a unit, as in 32MiB"],
  ["data_file_directories: [/a, /b]", "data_file_directories must name one directory"],
  ["seed_provider: []", "seed_provider has no seeds"],
  ["- a list", "expected names and values"],
  ["a: [", "Flow sequence"],
])("%s", (text, message) => {
  expect(() => read(text)).toThrow(message)
  expect(() => read(text)).toThrow("cassandra.yaml: ")
})

test("data centre and rack are read from cassandra-rackdc.properties", () => {
  writeFileSync(join(directory, "cassandra-rackdc.properties"), "# place\ndc=dc2\nrack = r7\n")
  expect(read("num_tokens: 1").args).toEqual(["--tokens", "1", "--data-center", "dc2", "--rack", "r7"])
})

test.each(["constructor", "toString", "__proto__", "valueOf_in_ms"])("%s is an unknown setting", (name) => {
  expect(read(`${name}: 1`).ignored).toEqual([name])
})

test("an inherited property is not a unit", () => {
  expect(() => read("read_request_timeout: 5constructor")).toThrow("is not a number with a unit")
})
