// public-surface.txt lists every name that programs can depend on, one to a line. UPDATE_GOLDENS=1 rewrites it.
import { readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { expect, test } from "vitest"
import { operationLines } from "./admin-operations.ts"
import { commandLines } from "./commands.ts"
import { controlApiLines } from "./control-api.ts"
import { packageLines } from "./package-exports.ts"
import { runningClusterLines } from "./running-cluster.ts"

const GOLDEN = join(import.meta.dirname, "public-surface.txt")

test("the public names are those of the golden file; otherwise run with UPDATE_GOLDENS=1", async () => {
  const lines = new Set([
    ...(await commandLines()),
    ...(await packageLines()),
    ...(await operationLines()),
    ...controlApiLines(),
    ...(await runningClusterLines()),
  ])
  const text = `${[...lines].sort().join("\n")}\n`
  if (process.env["UPDATE_GOLDENS"] === "1") writeFileSync(GOLDEN, text)
  expect(text).toBe(readFileSync(GOLDEN, "utf8"))
})
