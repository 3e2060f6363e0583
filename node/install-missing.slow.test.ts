// Runs the scripts of package.json in a small checkout, whose packages are local folders.
import { spawnSync } from "node:child_process"
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { afterEach, beforeEach, expect, test } from "vitest"

const { scripts } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"))
const INSTALLING = "Installing the dependencies"
let root: string

function npm(...args: readonly string[]): { status: number | null; stdout: string; stderr: string } {
  const env = { ...process.env, NODE_ENV: "production", npm_config_offline: "true", npm_config_audit: "false" }
  return spawnSync("npm", ["--silent", ...args], { cwd: root, env, encoding: "utf8" })
}

/** Runs a script, which must succeed, and returns whether it has installed the dependencies. */
function installs(script: "start" | "test"): boolean {
  const { status, stdout, stderr } = npm(script)
  expect({ status, stdout }, stderr).toEqual({ status: 0, stdout: script === "start" ? "library\n" : "tool\n" })
  return stderr.includes(INSTALLING)
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "belvedere-"))
  cpSync(join(import.meta.dirname, "launcher"), join(root, "node/launcher"), { recursive: true })
  for (const name of ["library", "tool"]) {
    mkdirSync(join(root, name))
    writeFileSync(join(root, name, "package.json"), JSON.stringify({ name, version: "1.0.0" }))
  }
  const print = (name: string): string => `node -p "require('${name}/package.json').name"`
  const manifest = {
    scripts: { prestart: scripts.prestart, pretest: scripts.pretest, start: print("library"), test: print("tool") },
    dependencies: { library: "file:library" },
    devDependencies: { tool: "file:tool" },
  }
  writeFileSync(join(root, "package.json"), JSON.stringify(manifest))
  expect(npm("install", "--package-lock-only").status).toBe(0)
})
afterEach(() => rmSync(root, { recursive: true }))

test("a script installs the dependencies only if one that it needs is missing", () => {
  expect([installs("start"), installs("test")]).toEqual([true, false])
  rmSync(join(root, "node_modules/tool"))
  expect([installs("start"), installs("test")]).toEqual([false, true])
})

test("a failed installation ends the command, and is repeated even if it has left every package", () => {
  const manifest = readFileSync(join(root, "package.json"), "utf8")
  writeFileSync(join(root, "package.json"), manifest.replace('"start"', '"postinstall":"exit 1","start"'))
  const stderr = expect.stringMatching(/could not be installed: `npm ci` failed[^\n]*\n$/)
  expect(npm("start")).toMatchObject({ status: 1, stdout: "", stderr })
  writeFileSync(join(root, "package.json"), manifest)
  expect(npm("ci").status).toBe(0)
  expect(installs("start")).toBe(true)
})

test("an installed package, which has no lock file, installs nothing", () => {
  rmSync(join(root, "package-lock.json"))
  expect(npm("run", "prestart")).toMatchObject({ status: 0, stderr: "" })
  expect(existsSync(join(root, "node_modules"))).toBe(false)
})
