import { spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import { readdirSync } from "node:fs"
import { createInterface } from "node:readline"
import { expect, onTestFinished, test } from "vitest"
import { LAUNCHER, survivors, temporaryDirectory } from "../processes/launcher.ts"

const START = [LAUNCHER, "start", "--temporary", "--json", "--empty", "--nodes", "1"]

function environment(): { env: NodeJS.ProcessEnv; clusters(): string[] } {
  const { path, remove } = temporaryDirectory()
  onTestFinished(remove)
  return {
    env: { ...process.env, TMPDIR: path },
    clusters: () => readdirSync(path).filter((name) => name.startsWith("belvedere-")),
  }
}

test("temporary clusters start side by side, and leave nothing behind when their input closes", async () => {
  const { env, clusters } = environment()
  const children = [1, 2].map(() => spawn(process.execPath, START, { env, stdio: ["pipe", "pipe", "inherit"] }))
  onTestFinished(() => children.forEach((child) => child.kill()))
  const lines = await Promise.all(children.map(({ stdout }) => once(createInterface(stdout), "line")))
  const nodes = lines.flatMap(([line]) => (JSON.parse(line) as { nodes: { pid: number; nativePort: number }[] }).nodes)
  expect(new Set(nodes.map(({ nativePort }) => nativePort)).size).toBe(2)
  expect(clusters()).toHaveLength(2)
  for (const child of children) {
    child.stdin.end()
    expect(await once(child, "exit")).toEqual([0, null])
  }
  expect(await survivors(nodes.map(({ pid }) => pid))).toEqual([])
  expect(clusters()).toEqual([])
})

test.each([
  ["its input closes during the start", [], 0, /^$/],
  ["its script is missing", ["--init", "missing.cql"], 1, /no such file/],
  ["it is given a directory", ["--data", "mine"], 1, /cannot be used with option '--data/],
  ["it is given a port", ["--native-port", "9043"], 1, /cannot be used with option '--native-port/],
])("a temporary cluster leaves nothing behind if %s", (_, args, status, message) => {
  const { env, clusters } = environment()
  const result = spawnSync(process.execPath, [...START, ...args], { env, encoding: "utf8", timeout: 120_000 })
  expect(result).toMatchObject({ status, stderr: expect.stringMatching(message) })
  expect(clusters()).toEqual([])
})
