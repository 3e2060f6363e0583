// Runs nodetool against a live cluster. Checks what scripts rely on: text output as Cassandra 5.0 prints it, exit
// codes, and the names and types in --format json.
import { execFile } from "node:child_process"
import { readFileSync, writeFileSync } from "node:fs"
import { join, resolve } from "node:path"
import { promisify } from "node:util"
import type { Client } from "cassandra-driver"
import { afterAll, beforeAll, expect, test, vi } from "vitest"
import { runNodetool } from "../../cli/nodetool/nodetool.ts"
import { type TestCluster, startCluster } from "../processes/cluster.ts"

const LAUNCHER = resolve(import.meta.dirname, "../../node/launch.mjs")
const FORMS = join(import.meta.dirname, "testdata/nodetool-forms.json")
/** Every command that takes --format, on tables that have been written, read and flushed. */
const REPORTS = [
  "status",
  "ring",
  "describering ks",
  "describecluster",
  "getendpoints ks t 1",
  "getsstables ks t 1",
  "gossipinfo",
  "failuredetector",
  "tablestats ks.t",
  "tablehistograms ks t",
  "proxyhistograms",
  "info",
  "version",
  "tpstats",
  "clientstats",
  "viewbuildstatus ks by_v",
  "statusbinary",
  "gettraceprobability",
  "gettimeout read",
  "compactionstats",
  "listsnapshots",
  "voters",
]
let cluster: TestCluster
let client: Client

beforeAll(async () => {
  cluster = await startCluster({ nodes: 2, hasDefaultTimeouts: true })
  client = await cluster.client(1)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
  await client.execute("CREATE TABLE ks.t (k int, c int, v int, PRIMARY KEY (k, c))")
  await client.execute("CREATE TABLE ks.pair (a int, b text, PRIMARY KEY ((a, b)))")
  await client.execute(
    "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c)",
  )
  const keys = [...Array(40).keys()]
  await Promise.all(
    keys.flatMap((k) =>
      [0, 1, 2, 3, 4].map((c) =>
        client.execute("INSERT INTO ks.t (k, c, v) VALUES (?, ?, 1)", [k, c], { prepare: true }),
      ),
    ),
  )
  await Promise.all(keys.map((k) => client.execute("SELECT * FROM ks.t WHERE k = ?", [k], { prepare: true })))
  await client.execute("SELECT * FROM ks.t")
  await client.execute("INSERT INTO ks.t (k, c) VALUES (100, 0) IF NOT EXISTS")
  await Promise.all(
    [1, 2].map(async (node) => {
      const { address, adminPort } = cluster.local.node(node)
      // Taking a snapshot also flushes the memtables, so the reports have SSTables to show.
      expect(
        (await fetch(`http://${address}:${adminPort}/operations/snapshot?tag=one&keyspace=ks`, { method: "POST" }))
          .status,
      ).toBe(200)
    }),
  )
})
afterAll(() => cluster?.stop())

async function nodetool(...args: string[]): Promise<{ code: number; out: string }> {
  const { address, adminPort } = cluster.local.node(1)
  try {
    const { stdout } = await promisify(execFile)(process.execPath, [
      LAUNCHER,
      "nodetool",
      "-h",
      address,
      "-p",
      String(adminPort),
      ...args,
    ])
    return { code: 0, out: stdout }
  } catch (error) {
    const { code, stdout, stderr } = error as { code: number; stdout: string; stderr: string }
    return { code, out: stdout + stderr }
  }
}

/** Reduces a JSON value to its shape: types replace values, and the first element stands for a whole array. */
function formOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.length === 0 ? [] : [formOf(value[0])]
  if (value === null || typeof value !== "object") return value === null ? "null" : typeof value
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, formOf(part)]))
}

test("the names and types in --format json match the golden file (update it with UPDATE_GOLDENS=1)", async () => {
  const answers = await Promise.all(
    REPORTS.map(async (report) => [report, await nodetool(...report.split(" "), "--format", "json")] as const),
  )
  for (const [report, { code, out }] of answers) expect({ report, code, out }).toMatchObject({ code: 0 })
  const forms = Object.fromEntries(answers.map(([report, { out }]) => [report, formOf(JSON.parse(out))]))
  if (process.env["UPDATE_GOLDENS"] === "1") writeFileSync(FORMS, `${JSON.stringify(forms, null, 2)}\n`)
  expect(forms).toEqual(JSON.parse(readFileSync(FORMS, "utf8")))
})

test("info gives each cache its own label", async () => {
  expect((await nodetool("info")).out.match(/^\w+ Cache/gm)).toEqual(["Chunk Cache", "Filter Cache", "Index Cache"])
})

test("an argument may be named like an inherited property", async () => {
  expect((await nodetool("describering", "constructor")).out).toMatch(/keyspace:? constructor/i)
})

test("the ring, and the replicas of a key", async () => {
  const hostIds = (await client.execute("SELECT host_id FROM system.local")).rows.map((row) => String(row["host_id"]))
  const { out: status } = await nodetool("status", "ks")
  expect(status).toMatch(
    /^Datacenter: datacenter1\n=+\nStatus=Up\/Down\n\|\/ State=Normal\/Leaving\/Joining\/Moving\n--  Address +Load +Tokens +Owns \(effective\) +Host ID +Rack\n/,
  )
  // The status includes the other node's load, which arrives with that node's heartbeats.
  await cluster.until(
    "loads known",
    async () => (await nodetool("status", "ks")).out,
    (out) => (out.match(/^UN  127\.\S+ +[\d.]+ KiB +16 +100\.0% +\S{36} +rack1$/gm) ?? []).length === 2,
  )
  expect(status).toContain(hostIds[0])
  const { out: ring } = await nodetool("ring")
  const tokens = [...ring.matchAll(/^127\S+ +rack1 +Up +Normal .* (-?\d+) +$/gm)].map(([, token]) =>
    BigInt(token as string),
  )
  expect(tokens).toHaveLength(32)
  expect(tokens).toEqual(tokens.toSorted((a, b) => (a < b ? -1 : 1)))
  const addresses = [1, 2].map((node) => cluster.local.node(node).address)
  for (const args of [
    ["t", "5"],
    ["pair", "5:x"],
  ]) {
    expect((await nodetool("getendpoints", "ks", ...args)).out.trim().split("\n").sort()).toEqual(addresses)
  }
  expect(
    (await nodetool("getendpoints", "system", "compaction_history", "b9ffa2c3-1d77-11e8-8d6b-2a0a4b2f8a11")).out,
  ).toBe(`${addresses[0] as string}\n`)
  const {
    rows: [row],
  } = await client.execute("SELECT token(k) AS place FROM ks.t WHERE k = 5 LIMIT 1")
  expect(JSON.parse((await nodetool("getendpoints", "ks", "t", "5", "-F", "json")).out)).toMatchObject({
    token: String(row?.["place"]),
  })
  expect((await nodetool("getsstables", "ks", "t", "5")).out).toMatch(/^\/.*\.sst\n$/)
  expect((await nodetool("getsstables", "ks", "t", "5000")).out).toBe("")
})

test("table and request statistics reflect the workload", async () => {
  const { ks } = JSON.parse((await nodetool("tablestats", "-F", "json", "ks.t")).out) as {
    ks: { tables: Record<string, Record<string, unknown>> }
  }
  expect(Object.keys(ks.tables)).toEqual(["t"])
  expect(ks.tables["t"]).toMatchObject({
    sstable_count: 1,
    number_of_partitions_estimate: 41,
    memtable_cell_count: 0,
    local_write_count: expect.any(Number),
  })
  expect(ks.tables["t"]?.["local_write_count"]).toBeGreaterThanOrEqual(201)
  const { out } = await nodetool("tablestats", "ks")
  expect(out).toMatch(
    /^Total number of tables: \d+\n-+\nKeyspace: ks\n\tRead Count: \d+\n\tRead Latency: [\d.]+ ms\n\tWrite Count: \d+\n/,
  )
  expect([...out.matchAll(/^\t\tTable: (\w+)$/gm)].map(([, name]) => name)).toEqual(["by_v", "pair", "t"])
  expect(
    [...(await nodetool("tablestats", "-i", "ks.t", "ks.pair")).out.matchAll(/^\t\tTable: (\w+)$/gm)].map(
      ([, name]) => name,
    ),
  ).not.toContain("t")
  expect((await nodetool("tablehistograms", "ks.t")).out).toMatch(
    /^ks\/t histograms\nPercentile +Read Latency +Write Latency +SSTables +Partition Size +Cell Count\n.*\n50% +[\d.]+ +[\d.]+ +/,
  )
  const proxy = JSON.parse((await nodetool("proxyhistograms", "-F", "json")).out) as Record<string, { max: number }>
  for (const [name, { max }] of Object.entries(proxy)) expect({ name, isSeen: max > 0 }).toEqual({ name, isSeen: true })
})

test("disablebinary closes the client port, and enablebinary reopens it", async () => {
  const { address, nativePort, adminPort } = cluster.local.node(2)
  const second = async (...args: string[]): Promise<string> =>
    (await nodetool("-h", address, "-p", String(adminPort), ...args)).out
  expect(await second("statusbinary")).toBe("running\n")
  expect(await second("disablebinary")).toBe("")
  expect(await second("statusbinary")).toBe("not running\n")
  await expect(cluster.client(2)).rejects.toThrow()
  // The node still acts as a replica.
  await client.execute("INSERT INTO ks.t (k, c) VALUES (1, 1)", [], { consistency: 5 })
  expect(await second("enablebinary")).toBe("")
  const again = await cluster.client(2)
  expect((await again.execute("SELECT rpc_port FROM system.local")).rows[0]?.["rpc_port"]).toBe(nativePort)
})

test("probabilistic tracing records a request without returning a trace id to its client", async () => {
  expect((await nodetool("settraceprobability", "1")).code).toBe(0)
  expect((await nodetool("gettraceprobability")).out).toBe("Current trace probability: 1.0\n")
  const { info } = await client.execute("SELECT * FROM ks.pair WHERE a = 7 AND b = 'traced'")
  expect(info.traceId ?? null).toBeNull()
  await nodetool("settraceprobability", "0")
  const isTraced = async (): Promise<boolean> =>
    (await client.execute("SELECT parameters FROM system_traces.sessions")).rows.some((row) =>
      String((row["parameters"] as Record<string, string>)["query"]).includes("'traced'"),
    )
  await cluster.until("the trace written", isTraced, (found) => found)
})

test("timeouts are changed while the node runs", async () => {
  expect((await nodetool("settimeout", "read", "6000")).code).toBe(0)
  expect((await nodetool("gettimeout", "read")).out).toBe("Current timeout for type read: 6000 ms\n")
  expect((await nodetool("settimeout", "read", "soon")).code).toBe(1)
  expect((await nodetool("gettimeout", "read")).out).toBe("Current timeout for type read: 6000 ms\n")
})

test.each([
  ["status nope", 1, "nodetool: The keyspace nope, does not exist"],
  ["describering", 1, "nodetool: missing required argument 'keyspace'"],
  ["getendpoints ks nope 5", 1, "nodetool: Unknown table 'nope' in keyspace 'ks'"],
  ["getendpoints ks t", 1, "nodetool: getendpoints requires keyspace, table and partition key arguments"],
  ["getendpoints ks t five", 1, "nodetool: Unable to make int from 'five'"],
  ["tablestats nope", 1, "nodetool: Unknown keyspace: nope"],
  ["tablestats ks.nope", 1, "nodetool: Unknown tables: [nope] in keyspace: ks"],
  ["tablestats -F xml", 1, "nodetool: arguments for -F are json,yaml only."],
  ["settraceprobability 2", 1, "nodetool: Trace probability must be between 0 and 1"],
  ["settraceprobability x", 1, 'nodetool: trace_probability: can not convert "x" to a Double'],
  ["viewbuildstatus ks.nope", 1, "ks.nope has not finished building; node status is below."],
])("%s", async (args, code, first) => {
  const answer = await nodetool(...args.split(" "))
  expect({ code: answer.code, first: answer.out.split("\n")[0] }).toEqual({ code, first })
})

/** Commands whose effect on the cluster cannot be undone. They have their own tests. */
const LASTING = ["decommission", "removenode", "assassinate", "rebuild", "drain"]

test("the commands of the manual run as they are printed", async () => {
  const manual = readFileSync(join(import.meta.dirname, "../../docs/reference/nodetool.md"), "utf8")
  const blocks = [...manual.matchAll(/```sh\n([\s\S]*?)```/g)].map(([, block]) => block as string)
  const commands = blocks
    .flatMap((block) => block.split("\n"))
    .filter((line) => line.startsWith("npx belvedere nodetool "))
  const values: Record<string, string> = {
    "127.0.0.1": cluster.local.node(1).address,
    NAME: "manual",
    KEYSPACE: "ks",
    TABLE: "t",
  }
  expect(commands.length).toBeGreaterThan(8)
  for (const command of commands) {
    // Strip the comment and the optional arguments in brackets.
    const args = command
      .replace(/ *#.*$/, "")
      .replace(/ \[[^\]]*\]/g, "")
      .split(" ")
      .slice(3)
      .map((word) => values[word] ?? word)
    if (args.some((word) => LASTING.includes(word))) continue
    const { code, out } = await nodetool(...args)
    expect({ command, code, out }).toMatchObject({ code: 0 })
  }
})

test("a session of control commands matches its golden file", async () => {
  const { address, dataDirectory } = cluster.local.node(1)
  let session = ""
  const spies = [process.stdout, process.stderr].map((stream) =>
    vi.spyOn(stream, "write").mockImplementation((text) => Boolean((session += String(text)))),
  )
  const golden = join(import.meta.dirname, "testdata/nodetool-controls.txt")
  for (const [line, args] of readFileSync(golden, "utf8").matchAll(/^\$ (.*)\n/gm)) {
    session += line
    // Run in this process: spawning one for each command would take ten times as long.
    await runNodetool(["-h", address, ...args!.split(" ")])
    if (process.exitCode) session += `(exit code ${process.exitCode})\n`
    process.exitCode = 0
  }
  for (const spy of spies) spy.mockRestore()
  await expect(session).toMatchFileSnapshot(golden)
  await (await cluster.client(1)).execute("DROP TABLE ks.pair")
  expect(readFileSync(`${dataDirectory}/audit.log`, "utf8")).toMatch(
    /^user:anonymous\|.*type:DROP_TABLE\|category:DDL\|ks:ks\|scope:pair\|operation:DROP TABLE ks.pair\n$/,
  )
})
