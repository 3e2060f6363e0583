import { spawnSync } from "node:child_process"
import { delimiter, join } from "node:path"
import { expect, test } from "vitest"

const LAUNCHER = join(import.meta.dirname, "launch.mjs")
const SENTENCE = /^Belvedere needs Node\.js 24 or newer, and this is v\d+\.\d+\.\d+: [^\n]*\n$/
/** A module that makes Node.js report an older version. */
const PRETEND = `data:text/javascript,Object.defineProperty(process, "versions", { value: { ...process.versions, node: "20.1.0" } });
Object.defineProperty(process, "version", { value: "v20.1.0" })`

/** The Node.js that is installed on this machine, besides the one that npm scripts run under. */
function machineNode(): string {
  const path = (process.env["PATH"] ?? "")
    .split(delimiter)
    .filter((entry) => !entry.includes("node_modules"))
    .join(delimiter)
  const found = spawnSync("node", ["-p", "process.execPath"], {
    env: { PATH: path },
    encoding: "utf8",
  })
  return found.stdout?.trim() || process.execPath
}

function belvedere(...args: readonly string[]): ReturnType<typeof launch> {
  return spawnSync(process.execPath, [LAUNCHER, ...args], { encoding: "utf8" })
}

function launch(
  node: string,
  args: readonly string[],
): { readonly status: number | null; readonly stdout: string; readonly stderr: string } {
  return spawnSync(node, [...args, LAUNCHER, "start", "--no-such-option"], { encoding: "utf8" })
}

const STARTED = { status: 1, stderr: expect.stringContaining("unknown option '--no-such-option'") }

test("an older Node.js hands the command over to the pinned one", () => {
  expect(launch(process.execPath, ["--import", PRETEND])).toMatchObject(STARTED)
})

// An older Node.js cannot parse the sources, which the pretence above does not show.
test("the machine's own Node.js starts the command, whatever its version", () => {
  expect(launch(machineNode(), [])).toMatchObject(STARTED)
})

test("when there is no build to download, an older Node.js prints a one-sentence error", () => {
  const elsewhere = `${PRETEND}; Object.defineProperty(process, "arch", { value: "s390x" })`
  expect(launch(process.execPath, ["--import", elsewhere])).toMatchObject({
    status: 1,
    stdout: "",
    stderr: expect.stringMatching(SENTENCE),
  })
})

test("the current Node.js runs the command itself", () => {
  expect(launch(process.execPath, [])).toMatchObject(STARTED)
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
