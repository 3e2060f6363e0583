// The ways to install the package that docs/guides/installation.md lists.
import { spawn } from "node:child_process"
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { survivors } from "../processes/launcher.ts"
import { MACHINE_ENV, ROOT, exitOf, npm, printed, runOnMachine, withClient } from "./installed.ts"

const folder = mkdtempSync(join(tmpdir(), "belvedere-install-"))
const repository = join(folder, "repository")
const FROM_GIT = ["--allow-git=root", `git+${pathToFileURL(repository).href}`]
const TIMEOUT_MS = 900_000
let tarball: string

beforeAll(async () => {
  const files = await runOnMachine(ROOT, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
  for (const file of files.split("\0")) {
    if (file !== "" && existsSync(join(ROOT, file))) cpSync(join(ROOT, file), join(repository, file))
  }
  const git = (...args: string[]) =>
    runOnMachine(repository, "git", "-c", "user.name=test", "-c", "user.email=test@localhost", ...args)
  await git("init", "--quiet")
  await git("add", "--all")
  await git("commit", "--quiet", "--message", "The working tree")
  await npm(repository, "ci", "--prefer-offline", "--ignore-scripts")
  tarball = join(
    folder,
    (await npm(repository, "pack", "--silent", "--pack-destination", folder)).trim().split("\n").at(-1)!,
  )
}, TIMEOUT_MS)

afterAll(() => rmSync(folder, { recursive: true, force: true }))

function newProject(): string {
  const project = mkdtempSync(join(folder, "a project-"))
  writeFileSync(join(project, "package.json"), JSON.stringify({ name: "app" }))
  onTestFinished(() => rmSync(project, { recursive: true, force: true }))
  return project
}

/**
 * Starts a cluster through the command, reads a view, and ends the command by `signal`. Resolves with its exit code.
 */
async function useCluster(command: string, project: string, signal: NodeJS.Signals): Promise<number | null> {
  const args = ["start", "--nodes", "1", "--empty", "--json", "--first-address", FIRST_ADDRESS]
  const cluster = spawn(command, args, { cwd: project, env: MACHINE_ENV, stdio: ["ignore", "pipe", "inherit"] })
  onTestFinished(() => void cluster.kill("SIGKILL"))
  const { nodes } = JSON.parse(await printed(cluster, /^\{.*\}$/m)) as { nodes: { pid: number }[] }
  await withClient(`${FIRST_ADDRESS}:9042`, async (client) => {
    await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    await client.execute("CREATE TABLE ks.t (k int PRIMARY KEY, v int)")
    await client.execute(
      "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE k IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k)",
    )
    await client.execute("INSERT INTO ks.t (k, v) VALUES (1, 2)")
    const keys = async () => (await client.execute("SELECT k FROM ks.by_v WHERE v = 2")).rows.map((row) => row["k"])
    await expect.poll(keys, { timeout: 60_000 }).toEqual([1])
  })
  cluster.kill(signal)
  const code = await exitOf(cluster)
  expect(await survivors(nodes.map(({ pid }) => pid))).toEqual([])
  return code
}

test.each([
  ["a tarball, without install scripts", () => [tarball, "--ignore-scripts"]],
  ["a git URL", () => FROM_GIT],
])(
  "into a project, from %s",
  async (_, args) => {
    const project = newProject()
    await npm(project, "install", "--prefer-offline", ...args())
    expect(await useCluster(join(project, "node_modules/.bin/belvedere"), project, "SIGTERM")).toBe(0)
  },
  TIMEOUT_MS,
)

test.each([
  ["a tarball", () => ["install", "--global", tarball]],
  ["a git URL", () => ["install", "--global", ...FROM_GIT]],
  ["a git URL, with --location", () => ["install", "--location=global", ...FROM_GIT]],
])(
  "globally, from %s",
  async (_, args) => {
    const project = newProject()
    const prefix = join(project, "global")
    mkdirSync(prefix)
    await npm(project, ...args(), "--prefix", prefix, "--prefer-offline")
    expect(await useCluster(join(prefix, "bin/belvedere"), project, "SIGKILL")).toBeNull()
  },
  TIMEOUT_MS,
)
