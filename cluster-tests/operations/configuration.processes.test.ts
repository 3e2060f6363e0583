// Starts a node with the configuration files of Cassandra and ScyllaDB.
import { execFile, spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { promisify } from "node:util"
import { Client, auth } from "cassandra-driver"
import { afterAll, expect, test } from "vitest"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { belvedere } from "../processes/launcher.ts"

const LAUNCHER = resolve(import.meta.dirname, "../../node/launch.mjs")
const folder = mkdtempSync(join(tmpdir(), "belvedere-configuration-"))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** Creates a directory with a cassandra.yaml and Cassandra's stock cassandra-rackdc.properties. */
function confWith(yaml: string): string {
  const conf = mkdtempSync(join(folder, "conf-"))
  writeFileSync(join(conf, "cassandra.yaml"), yaml)
  writeFileSync(join(conf, "cassandra-rackdc.properties"), "dc=dc1\nrack=rack1\n")
  return conf
}

function sample(name: string): string {
  return readFileSync(join(import.meta.dirname, "testdata", name), "utf8")
}

/** Runs a node until `use` has finished, and returns its log. */
async function runNode(conf: string, use: () => Promise<void>, ...others: string[]): Promise<string> {
  const addresses = ["--address", "--native-address", "--admin-address", "--seeds"].flatMap((o) => [o, FIRST_ADDRESS])
  const args = ["node", "--config", join(conf, "cassandra.yaml"), "--data", join(conf, "data"), ...addresses, ...others]
  const node = spawn(process.execPath, [LAUNCHER, ...args])
  const closed = once(node, "close")
  let log = ""
  try {
    await new Promise<void>((resolve, reject) => {
      for (const stream of [node.stdout, node.stderr])
        stream.on("data", (bytes: Buffer) => (log += bytes.toString()).includes("Startup complete") && resolve())
      void closed.then(() => reject(new Error(log)))
    })
    await use()
  } finally {
    node.kill()
    await closed
  }
  return log
}

/** Runs statements through a driver that only accepts nodes of `localDataCenter`, and returns the last one's rows. */
async function execute(localDataCenter: string, role: string, ...statements: string[]): Promise<unknown[]> {
  const authProvider = new auth.PlainTextAuthProvider(role, role)
  const client = new Client({ contactPoints: [FIRST_ADDRESS], localDataCenter, authProvider })
  try {
    let rows: unknown[] = []
    for (const statement of statements) rows = (await client.execute(statement)).rows
    return rows
  } finally {
    await client.shutdown()
  }
}

test.each(["cassandra-3.11.yaml", "cassandra-4.1.yaml", "cassandra-5.0.yaml", "scylla.yaml"])(
  "%s starts a node in datacenter1, with one line about its settings",
  async (name) => {
    const log = await runNode(confWith(sample(name)), async () => {
      const rows = await execute("datacenter1", "cassandra", "SELECT data_center FROM system.local")
      expect(rows).toMatchObject([{ data_center: "datacenter1" }])
    })
    expect(log.match(/(ignoring|cassandra\.yaml).*/gi)).toEqual([
      expect.stringMatching(/^Ignoring \d+ settings that have no effect; --list-ignored-settings lists them$/),
    ])
  },
)

test("a node keeps its data centre when the snitch changes, also for ACCESS TO DATACENTERS", async () => {
  const logins = "authenticator: PasswordAuthenticator\n"
  const conf = confWith(logins)
  const createRole = "CREATE ROLE app WITH PASSWORD = 'app' AND LOGIN = true AND ACCESS TO DATACENTERS {'dc1'}"
  await runNode(conf, async () => void (await execute("dc1", "cassandra", createRole)), "--default-superuser")
  writeFileSync(join(conf, "cassandra.yaml"), `${logins}endpoint_snitch: SimpleSnitch\n`)
  const log = await runNode(conf, async () => {
    expect(await execute("dc1", "app", "SELECT data_center FROM system.local")).toMatchObject([{ data_center: "dc1" }])
  })
  expect(log).toContain("This node stays in data centre dc1, rack rack1, although its settings give datacenter1")
})

test("a missing protection stops a node, whether it is new or has data", async () => {
  const unmet = "transparent_data_encryption_options: {enabled: true}\nauthenticater: PasswordAuthenticator\n"
  const conf = confWith(unmet)
  await expect(runNode(conf, async () => undefined)).rejects.toThrow(/at rest is not supported[^]*did you mean/)
  writeFileSync(join(conf, "cassandra.yaml"), "hinted_handoff_enabled: false\n")
  await runNode(conf, async () => {
    const args = [LAUNCHER, "nodetool", "-h", FIRST_ADDRESS, "statushandoff"]
    expect((await promisify(execFile)(process.execPath, args)).stdout).toContain("Hinted handoff is not running")
  })
  writeFileSync(join(conf, "cassandra.yaml"), unmet)
  await expect(runNode(conf, async () => undefined)).rejects.toThrow(/at rest is not supported[^]*did you mean/)
})

test("a node starts with the cluster name that an earlier release read as a number", async () => {
  const conf = confWith("cluster_name: 2024.10\n")
  await runNode(conf, async () => undefined, "--cluster-name", "2024.1")
  await runNode(conf, async () => {
    const rows = await execute("dc1", "cassandra", "SELECT cluster_name FROM system.local")
    expect(rows).toMatchObject([{ cluster_name: "2024.1" }])
  })
})

test("the timeouts that nodetool can set, and max_mutation_size, take effect", async () => {
  const timeouts = "counter_write_request_timeout: 7s\ncas_contention_timeout_in_ms: 200\ntruncate_request_timeout: 2m"
  await runNode(confWith(`${timeouts}\nmax_mutation_size_in_kb: 2`), async () => {
    for (const [type, ms] of Object.entries({ counterwrite: 7000, cascontention: 200, truncate: 120_000 }))
      expect((await belvedere("nodetool", "-h", FIRST_ADDRESS, "gettimeout", type)).out).toContain(` ${ms} ms`)
    const insert = (bytes: number): string => `INSERT INTO k.t (k, v) VALUES (1, '${"x".repeat(bytes)}')`
    const rows = await execute(
      "dc1",
      "cassandra",
      "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
      "CREATE TABLE k.t (k int PRIMARY KEY, v text)",
      insert(1900),
      "SELECT value FROM system_views.settings WHERE name IN ('cas_contention_timeout', 'max_mutation_size')",
    )
    expect(rows).toMatchObject([{ value: "200ms" }, { value: "2KiB" }])
    await expect(execute("dc1", "cassandra", insert(2100))).rejects.toThrow(/oversized mutation \(\d+\/2048\)/)
  })
})

test("max_mutation_size is cut to half a segment", async () => {
  const conf = confWith("max_mutation_size: 4MiB\ncommitlog_segment_size: 2MiB")
  const log = await runNode(conf, async () => undefined)
  expect(log).toContain("max_mutation_size: using 1024KiB")
})

const SIZES = `commitlog_segment_size commitlog_total_space memtable_heap_space file_cache_size vector_cache_size
  max_hints_size_per_host max_view_backlog_size cdc_total_space native_transport_max_frame_size
  native_transport_max_request_data_in_flight compaction_throughput stream_throughput_outbound max_mutation_size`
const DURATIONS = `commitlog_sync_period commitlog_sync_group_window max_hint_window user_defined_functions_fail_timeout
  read_request_timeout range_request_timeout write_request_timeout slow_query_log_timeout native_transport_idle_timeout
  counter_write_request_timeout cas_contention_timeout truncate_request_timeout`
const COUNTS = `num_tokens concurrent_compactors catch_up_rate max_pending_view_updates
  native_transport_max_concurrent_connections native_transport_max_concurrent_connections_per_ip`

test.each([
  ["0MiB", "0ms", "1"],
  ["1KiB", "1ms", "2"],
  ["999999999GiB", "99999d", "99999999999"],
])("the options accept what %s, %s and %s become, and --list-ignored-settings lists the rest", async (...values) => {
  const lines = [SIZES, DURATIONS, COUNTS].flatMap((names, at) => names.split(/\s+/).map((n) => `${n}: ${values[at]}`))
  const conf = confWith([...lines, "key_cache_size: 1MiB", "rpc_port: 9160"].join("\n"))
  const args = [LAUNCHER, "node", "--config", join(conf, "cassandra.yaml"), "--list-ignored-settings"]
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args)
  expect(stdout).toBe("key_cache_size\nrpc_port\n")
  expect(stderr).toMatch(/file_cache_size: using \d+MiB/)
})
