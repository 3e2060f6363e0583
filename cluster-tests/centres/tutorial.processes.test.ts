import { symlinkSync } from "node:fs"
import { resolve } from "node:path"
import { expect, onTestFinished, test } from "vitest"
import { forTest, runStep, stepsOf } from "../page/typed-document.ts"
import { inForeground } from "../processes/foreground.ts"
import { temporaryDirectory } from "../processes/launcher.ts"

const ROOT = resolve(import.meta.dirname, "../..")

test("the tutorial's shop sells on both sides of a cut link, and its views agree afterwards", async () => {
  const { path: cwd, remove } = temporaryDirectory()
  onTestFinished(remove)
  symlinkSync(`${ROOT}/examples`, `${cwd}/examples`)
  const [start, ...steps] = stepsOf("docs/guides/two-centres.md")
  await inForeground("sh", ["-c", forTest(start!.command)], /^[^]*Watch it.*\n/, { cwd })
  expect(steps).toHaveLength(9)
  for (const step of steps) await runStep(step, cwd)
})
