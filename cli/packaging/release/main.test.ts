// The checks and failures of `npm run release`. cluster-tests/release/artifacts.release.test.ts tests what it builds.
import { spawnSync } from "node:child_process"
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { afterEach, beforeEach, expect, test } from "vitest"
import { ROOT, VERSION } from "./build.ts"
import { parseRepository, qualified } from "./image.ts"

let directory: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "belvedere-"))
})
afterEach(() => rmSync(directory, { recursive: true }))

/** Runs the command with only `directory` on the PATH, and returns its error output. */
function failedRelease(...args: readonly string[]): string {
  const { status, stderr } = spawnSync(
    process.execPath,
    [join(import.meta.dirname, "main.ts"), "--output", "out", ...args],
    { cwd: directory, env: { PATH: directory, TMPDIR: directory }, encoding: "utf8" },
  )
  expect(status).toBe(1)
  return stderr
}

test("all missing tools are reported before anything is built", () => {
  expect(failedRelease()).toMatch(/^error: .*wheel needs python3.*image needs podman.*chart needs helm/s)
  expect(readdirSync(directory)).toEqual([])
})

test("only the tools of the chosen artifacts are needed", () => {
  expect(failedRelease("chart").match(/\w+ needs .*/g)).toEqual(["chart needs helm"])
})

test("bad arguments are explained", () => {
  expect(failedRelease("rpm")).toContain("npm, executable, wheel, image, chart")
  expect(failedRelease("--repository", "belvedere:latest")).toContain("without a tag")
})

test("a failed step shows its output, and leaves no partial artifact", () => {
  const npm = '#!/bin/sh\n[ "$1" = pack ] || exit 0\necho > "$4/partial.tgz"\necho disk full >&2\nexit 3\n'
  writeFileSync(join(directory, "npm"), npm, { mode: 0o755 })
  expect(failedRelease("npm")).toMatch(/npm pack .* failed:\ndisk full/)
  expect(readdirSync(directory, { recursive: true }).toSorted()).toEqual(["npm", "out"])
})

test.each([
  ["belvedere", "docker.io/library/belvedere"],
  ["team/belvedere.db", "docker.io/team/belvedere.db"],
  ["localhost/belvedere", "localhost/belvedere"],
  ["registry:5000/belvedere", "registry:5000/belvedere"],
  ["example.com/team/belvedere", "example.com/team/belvedere"],
])("the image %s is saved as %s", (repository, expected) => {
  expect(qualified(parseRepository(repository))).toBe(expected)
})

test.each([
  ["control-api/pytest/pyproject.toml", `\nversion = "${VERSION}"\n`],
  ["docs/operations/older-releases.md", `\n| ${VERSION} |`],
  ["docs/guides/installation.md", `belvedere-${VERSION}.tgz`],
])("%s has the version of package.json", (file, expected) => {
  expect(readFileSync(join(ROOT, file), "utf8")).toContain(expected)
})
