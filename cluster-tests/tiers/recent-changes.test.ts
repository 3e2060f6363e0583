import { execFileSync } from "node:child_process"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import { expect, onTestFinished, test } from "vitest"
import { recentlyChanged } from "./recent-changes.ts"

/** Creates a repository in which each commit adds one file, which is named after the hour of the commit. */
function repositoryWith(...hours: number[]): string {
  const directory = mkdtempSync(join(tmpdir(), "belvedere-history-"))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  git(directory, ["init"])
  for (const hour of hours) {
    writeFileSync(join(directory, `hour-${hour}`), String(hour))
    git(directory, ["add", "."])
    git(directory, ["commit", "--message=Add a file"], { GIT_COMMITTER_DATE: `${1e9 + hour * 3600} +0000` })
  }
  return directory
}

function git(cwd: string, args: readonly string[], variables: Readonly<Record<string, string>> = {}): void {
  const env = { PATH: process.env["PATH"], GIT_CONFIG_NOSYSTEM: "1", ...variables }
  execFileSync("git", ["-c", "user.name=Test", "-c", "user.email=test@example.com", ...args], {
    cwd,
    env,
    stdio: "pipe",
  })
}

test("the commits of the 4 hours before HEAD are recent, however long ago that was", () => {
  expect(recentlyChanged(repositoryWith(0, 15, 17, 19, 20))).toEqual(new Set(["hour-17", "hour-19", "hour-20"]))
})

test("uncommitted changes are recent", () => {
  const directory = repositoryWith(0, 1, 20)
  for (const name of ["hour-0", "new"]) writeFileSync(join(directory, name), "changed")
  expect(recentlyChanged(directory)).toEqual(new Set(["hour-0", "hour-20", "new"]))
})

test.for([
  [3, ["hour-17", "hour-20"]],
  [1, ["hour-0", "hour-1", "hour-17", "hour-20"]],
] as const)("a clone of depth %i misses no change", ([depth, files]) => {
  const directory = repositoryWith(0, 1, 17, 20)
  git(directory, ["clone", `--depth=${depth}`, pathToFileURL(directory).href, "clone"])
  expect(recentlyChanged(join(directory, "clone"))).toEqual(new Set(files))
})
