// Tests the tarball from `npm pack` as a user gets it: installed in an empty folder, started through its bin,
// and queried through the native protocol.
import { type ChildProcess, execFile, spawn } from "node:child_process"
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { delimiter, join } from "node:path"
import { promisify } from "node:util"
import { afterAll, beforeAll, expect, test } from "vitest"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { survivors } from "../processes/launcher.ts"
import { MACHINE_PATH, ROOT, exitOf, npm, printed, runOnMachine, withClient } from "./installed.ts"

const folder = mkdtempSync(join(tmpdir(), "belvedere-package-"))
const data = join(folder, "data")
const processes: ChildProcess[] = []
let packedFiles: readonly string[]
let tarball: string

/** Runs the installed command as npx and npm scripts do, with the folder's node_modules/.bin first on the path. */
function belvedere(...args: readonly string[]): ChildProcess {
  const path = join(folder, "node_modules/.bin") + delimiter + MACHINE_PATH
  const child = spawn("belvedere", args, {
    cwd: folder,
    env: { ...process.env, PATH: path },
    stdio: ["ignore", "pipe", "inherit"],
  })
  processes.push(child)
  return child
}

beforeAll(async () => {
  const report = JSON.parse(await npm(ROOT, "pack", "--json", "--silent", "--pack-destination", folder)) as unknown
  // The report is an array up to npm 11, and an object keyed by package name in later versions.
  const [packed] = Object.values(report as Record<string, { filename: string; files: { path: string }[] }>)
  packedFiles = packed!.files.map((file) => file.path)
  tarball = join(folder, packed!.filename)
})

beforeAll(async () => {
  await npm(folder, "install", "--prefer-offline", "--no-audit", "--no-fund", tarball)
})

afterAll(async () => {
  for (const child of processes) child.kill("SIGKILL")
  await Promise.all(processes.map(exitOf))
  rmSync(folder, { recursive: true, force: true })
})

test("the tarball holds the program and nothing that only tests use", () => {
  expect(packedFiles).toEqual(
    expect.arrayContaining([
      "LICENSE",
      "README.md",
      "dist/node/launch.mjs",
      "dist/cli/main.js",
      "dist/runtime/real/job-worker.js",
    ]),
  )
  expect(
    packedFiles.filter(
      (file) => /\.test\.|\.bench\.|testdata|(?<!\.d)\.ts$|^node_modules/.test(file) && !file.startsWith("examples/"),
    ),
  ).toEqual([])
})

test("belvedere/cdc can be imported", async () => {
  const { stdout } = await promisify(execFile)(
    process.execPath,
    ["-p", 'typeof require("belvedere/cdc").readChanges'],
    { cwd: folder },
  )
  expect(stdout).toBe("function\n")
})

test("the libraries that are loaded on first use are included", async () => {
  const script = `const pure = require("./node_modules/belvedere/dist/runtime/pure.js")
    console.log([pure.compileLinearPattern("a+").testExact("aa"), pure.snowballStemmer("english")("running"),
      pure.stopWords("en").has("the")].join())`
  const { stdout } = await promisify(execFile)(process.execPath, ["-e", script], { cwd: folder })
  expect(stdout).toBe("true,run,true\n")
})

test("npx runs the bin", async () => {
  expect(await npm(folder, "exec", "--offline", "--", "belvedere", "--help")).toContain("Usage: belvedere")
})

test("startCluster works in an application, and leaves nothing running", async () => {
  const script = `import { startCluster } from "belvedere"
    const cluster = await startCluster({ nodes: 2, activity: true })
    await cluster.execute("SELECT nothing FROM system.local").catch(({ message }) => console.log(message))
    await cluster.kill("node2")
    console.log(cluster.contactPoints.length, Array.isArray(await cluster.activity()))
    await cluster.stop()
    await cluster.heal().catch(({ message }) => console.log(message))`
  const output = await runOnMachine(folder, "node", "--input-type=module", "-e", script)
  expect(output).toMatch(/Undefined column name nothing.*\n2 true\nthe cluster is stopped\n$/)
})

test("subscribe works in an application", async () => {
  const script = `import { startCluster, subscribe } from "belvedere"
    import { Client } from "cassandra-driver"
    const cluster = await startCluster()
    await cluster.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    await cluster.execute("CREATE TABLE ks.t (k int PRIMARY KEY)")
    const client = new Client(cluster.clientOptions)
    for await (const { rows } of subscribe(client, "SELECT k FROM ks.t")) {
      console.log(JSON.stringify(rows))
      if (rows.length > 0) break
      await cluster.execute("INSERT INTO ks.t (k) VALUES (1)")
    }
    await client.shutdown().then(cluster.stop)`
  expect(await runOnMachine(folder, "node", "--input-type=module", "-e", script)).toBe('[]\n[{"k":1}]\n')
})

test("the examples run from a user's folder, and pass a type check against the declarations", async () => {
  cpSync(join(folder, "node_modules/belvedere/examples"), folder, { recursive: true })
  symlinkSync(join(ROOT, "node_modules/vitest"), join(folder, "node_modules/vitest"))
  const node = async (...args: string[]): Promise<string> =>
    (
      await promisify(execFile)(process.execPath, args, {
        cwd: folder,
        env: { PATH: process.env["PATH"], NO_COLOR: "1" },
      }).catch((error: { stdout: string; stderr: string }) => expect.fail(error.stdout + error.stderr))
    ).stdout
  expect(await node("--test", "node-test.test.mjs")).toMatch(/pass 2/)
  expect(await node("node_modules/vitest/vitest.mjs", "run", "vitest.test.mjs")).toMatch(/2 passed/)
  const bin = "node_modules/belvedere/dist/node/launch.mjs"
  expect(await node(bin, "simulate", "--workload", "seats.mjs")).toContain(": ok")
  expect(await node(bin, "scenario", "node_modules/belvedere/scenarios/hints.txt")).toContain(": ok")
  writeFileSync(
    join(folder, "wrong.mts"),
    'import { startCluster } from "belvedere"\n// @ts-expect-error\nstartCluster({ nodes: "3" })\n',
  )
  const options = "--noEmit --strict --checkJs --skipLibCheck --module nodenext --types node".split(" ")
  await node(
    join(ROOT, "node_modules/.bin/tsc"),
    ...options,
    "--typeRoots",
    join(ROOT, "node_modules/@types"),
    "wrong.mts",
    "vitest.test.mjs",
    "seats.mjs",
  )
})

test("an installed node flushes in its worker, and an installed cluster finds the data", async () => {
  mkdirSync(data)
  const one = belvedere(
    "node",
    "--data",
    join(data, "node1"),
    "--address",
    FIRST_ADDRESS,
    "--admin-address",
    FIRST_ADDRESS,
    "--memtable-space",
    "1",
  )
  await printed(one, /Starting listening for CQL clients.*/)
  await withClient(`${FIRST_ADDRESS}:9042`, async (client) => {
    await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    await client.execute("CREATE TABLE ks.t (id int PRIMARY KEY, a text) WITH cdc = true")
    const text = "x".repeat(10_000)
    for (let id = 0; id < 300; id++)
      await client.execute("INSERT INTO ks.t (id, a) VALUES (?, ?)", [id, text], { prepare: true })
  })
  one.kill("SIGTERM")
  expect(await exitOf(one)).toBe(0)
  expect(readdirSync(data, { recursive: true, encoding: "utf8" }).filter((file) => file.endsWith(".sst"))).not.toEqual(
    [],
  )
  const countChanges = `import { readChanges } from "belvedere/cdc"
    const ids = new Set()
    for await (const change of readChanges("data/node1")) ids.add(change.key.id)
    console.log(String(ids.size))`
  expect(await runOnMachine(folder, "node", "--input-type=module", "-e", countChanges)).toBe("300\n")

  const cluster = belvedere(
    "start",
    "--nodes",
    "1",
    "--empty",
    "--json",
    "--data",
    data,
    "--first-address",
    FIRST_ADDRESS,
  )
  const { contactPoints } = JSON.parse(await printed(cluster, /^\{.*\}$/m)) as { contactPoints: string[] }
  expect(contactPoints).toEqual([`${FIRST_ADDRESS}:9042`])
  const rows = await withClient(contactPoints[0]!, (client) => client.execute("SELECT id FROM ks.t"))
  expect(rows.rowLength).toBe(300)
  cluster.kill("SIGTERM")
  expect(await exitOf(cluster)).toBe(0)

  // npx runs the command in a shell, which exits on the signal without forwarding it. The nodes must still exit.
  const npx = spawn(
    "npx",
    [
      "--offline",
      "belvedere",
      "start",
      "--nodes",
      "1",
      "--empty",
      "--json",
      "--data",
      data,
      "--first-address",
      FIRST_ADDRESS,
    ],
    {
      cwd: folder,
      env: { ...process.env, PATH: MACHINE_PATH },
      stdio: ["ignore", "pipe", "inherit"],
    },
  )
  processes.push(npx)
  const { nodes } = JSON.parse(await printed(npx, /^\{.*\}$/m)) as { nodes: { pid: number }[] }
  npx.kill("SIGTERM")
  expect(await survivors(nodes.map(({ pid }) => pid))).toEqual([])
})
