import { type SpawnSyncReturns, spawnSync } from "node:child_process"
import { join } from "node:path"
import { expect, test } from "vitest"

const LAUNCHER = join(import.meta.dirname, "launch.mjs")
const NEEDS_NEWER = "Belvedere needs Node.js 26.13 or newer, and this is v26.9.0."
/** A module that makes Node.js report an older version. */
const PRETEND = `data:text/javascript,Object.defineProperty(process, "versions", { value: { ...process.versions, node: "26.9.0" } });
Object.defineProperty(process, "version", { value: "v26.9.0" })`

function belvedere(...args: readonly string[]): SpawnSyncReturns<string> {
  return spawnSync(process.execPath, [LAUNCHER, ...args], { encoding: "utf8" })
}

function olderNode(...args: readonly string[]): SpawnSyncReturns<string> {
  return spawnSync(process.execPath, ["--import", PRETEND, ...args], { cwd: import.meta.dirname, encoding: "utf8" })
}

test("under an older Node.js, a command prints one sentence that names the version needed", () => {
  expect(olderNode(LAUNCHER, "--version")).toMatchObject({ status: 1, stdout: "", stderr: `${NEEDS_NEWER}\n` })
})

test.for([
  ["../simulation/embedded/start-cluster.ts", "startCluster().then((cluster) => cluster.stop())"],
  ["./cdc/change-reader.ts", 'readChanges("absent").next()'],
])("under an older Node.js, %s rejects with that sentence", ([file, call]) => {
  const script = `await (await import("${file}")).${call}.catch(({ message }) => console.log(message))`
  expect(olderNode("--input-type=module", "-e", script)).toMatchObject({ status: 0, stdout: `${NEEDS_NEWER}\n` })
})

test("user errors print one sentence, not a stack trace", () => {
  const file = join(import.meta.dirname, "launch.mjs")
  expect(belvedere("start", "--empty", "--data", file)).toMatchObject({
    status: 1,
    stdout: "",
    stderr: expect.stringMatching(/^The data directory cannot be used: EEXIST[^\n]*\n$/),
  })
  expect(belvedere("start", "--empty", "--data", `${file}/data`)).toMatchObject({
    status: 1,
    stdout: "",
    stderr: expect.stringMatching(/^The data directory cannot be used: ENOTDIR[^\n]*\n$/),
  })
  expect(belvedere("start", "5")).toMatchObject({
    status: 1,
    stdout: "",
    stderr: expect.stringContaining("With npm, put options after --"),
  })
  expect(belvedere("sstabledump", file)).toMatchObject({
    status: 2,
    stdout: "",
    stderr: expect.stringMatching(/^error: [^\n]* is neither in a node's data directory nor in a snapshot[^\n]*\n$/),
  })
})
