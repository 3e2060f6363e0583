// public-surface.txt lists every name that programs can depend on, one to a line. The file may only grow:
// UPDATE_GOLDENS=1 adds new names and never removes one.
import { execFileSync } from "node:child_process"
import { readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { expect, test } from "vitest"
import { operationLines } from "./admin-operations.ts"
import { commandLines } from "./commands.ts"
import { controlApiLines } from "./control-api.ts"
import { packageLines } from "./package-exports.ts"
import { runningClusterLines } from "./running-cluster.ts"

const GOLDEN = join(import.meta.dirname, "public-surface.txt")

function recordedLines(): Set<string> {
  return new Set(
    readFileSync(GOLDEN, "utf8")
      .split("\n")
      .filter((line) => line !== ""),
  )
}

test("every recorded name still exists, and every new name is recorded", async () => {
  const current = new Set([
    ...(await commandLines()),
    ...(await packageLines()),
    ...(await operationLines()),
    ...controlApiLines(),
    ...(await runningClusterLines()),
  ])
  if (process.env["UPDATE_GOLDENS"] === "1") {
    writeFileSync(GOLDEN, `${[...new Set([...recordedLines(), ...current])].sort().join("\n")}\n`)
  }
  const recorded = recordedLines()
  expect(
    [...recorded].filter((line) => !current.has(line)),
    "removed or renamed",
  ).toEqual([])
  expect(
    [...current].filter((line) => !recorded.has(line)),
    "new: run with UPDATE_GOLDENS=1",
  ).toEqual([])
})

test("no line that was ever committed has been deleted from the file", () => {
  const args = ["log", "--follow", "--patch", "--no-color", "--format=", "--", GOLDEN]
  const history = execFileSync("git", args, { cwd: import.meta.dirname, encoding: "utf8", maxBuffer: 1 << 28 })
  const recorded = recordedLines()
  const committed = Array.from(history.matchAll(/^\+([^+\n].*)$/gm), ([, line]) => line!)
  expect(committed.filter((line) => !recorded.has(line))).toEqual([])
})
