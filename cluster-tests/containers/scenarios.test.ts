// Runs the scenarios in which containers can inject faults that plain processes cannot.
import { readFileSync } from "node:fs"
import { expect, test } from "vitest"
import { parseScenario } from "../../simulation/scenario/parse-scenario.ts"
import { runForReal } from "../../simulation/scenario/run-for-real.ts"
import { IMAGE } from "./image.ts"

test.each(["disconnect", "blackhole", "kill-under-writes", "pause", "replace", "rolling-restart"])(
  "%s",
  async (name) => {
    const scenario = parseScenario(readFileSync(new URL(`../../scenarios/${name}.txt`, import.meta.url), "utf8"))
    expect((await runForReal(scenario, 1, { image: IMAGE })).failure).toBeNull()
  },
)
