import { readFileSync, readdirSync } from "node:fs"
import { join } from "node:path"
import { expect, test } from "vitest"
import { parseScenario } from "../../simulation/scenario/parse-scenario.ts"
import { runForReal } from "../../simulation/scenario/run-for-real.ts"
import { ROOT } from "./command.ts"
import { rotated } from "../tiers/sample.ts"

const FOLDER = join(ROOT, "scenarios")
/** The container tests run the excluded scenarios. */
const FILES = readdirSync(FOLDER).filter((file) => !/blackhole|disconnect|rolling-restart|replace/.test(file))
/** All run on the simulator. These few, of sample 0, use each kind of step that the container tests lack. */
const INITIAL = [
  "partition",
  "power-loss",
  "quorum-overlap",
  "removed-during-build",
  "tombstone-outlives-compaction",
].map((name) => `${name}.txt`)

test.each(rotated(FILES, INITIAL))("on processes: %s", async (file) => {
  expect((await runForReal(parseScenario(readFileSync(join(FOLDER, file), "utf8")), 1)).failure).toBeNull()
})
