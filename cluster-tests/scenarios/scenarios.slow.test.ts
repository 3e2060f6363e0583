// Checks that every scenario in scenarios/ passes, and that the scenario written for a planted bug fails when that bug
// is planted.
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, onTestFinished, test } from "vitest"
import { parseScenario } from "../../simulation/scenario/parse-scenario.ts"
import { STORE_BUGS } from "../planted/store-bugs.ts"
import { ROOT, belvedere } from "./command.ts"
import { sampled } from "../tiers/sample.ts"

const read = (file: string): string => readFileSync(join(ROOT, file), "utf8")
const FILES = readdirSync(join(ROOT, "scenarios")).map((name) => `scenarios/${name}`)

test("all scenarios pass on the simulator", async () => {
  const { code, output } = await belvedere(`scenario ${FILES.join(" ")}`)
  expect(code, output).toBe(0)
})

/** The same in every sample, because a search can take hundreds of seeds. */
const BUGS = STORE_BUGS.filter((_, at) => sampled(at % 6 === 4, true))

test.each(BUGS)("planted bug $name makes $scenario fail", async ({ name, scenario, symptom }) => {
  const { code, output } = await belvedere(`scenario scenarios/${scenario}.txt --seeds 500`, name)
  expect(code, output).toBe(1)
  expect(output.split("FAILED")[1], output).toMatch(symptom)
})

test("a user's workload that fails is minimised, and the command that is printed replays it", async () => {
  const folder = mkdtempSync(join(tmpdir(), "belvedere-simulate-"))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(
    `${folder}/seats.mjs`,
    read("examples/seats.mjs").replace(") IF NOT EXISTS", ")").replace("below(30)", "below(2)"),
  )
  const { code, output } = await belvedere(
    `simulate --nodes 2 --workload ${folder}/seats.mjs --minimise ${folder}/least.txt --html ${folder}/a.html`,
  )
  expect(code, output).toBe(1)
  expect(parseScenario(readFileSync(`${folder}/least.txt`, "utf8")).steps.map(({ action }) => action.kind)).toEqual([
    "load",
    "check",
  ])
  expect(readFileSync(`${folder}/a.html`, "utf8")).toContain("was given away twice")
  const again = await belvedere(/replay: npm run belvedere -- (.*)/.exec(output)![1]!)
  expect(again.output).toBe(output.slice(0, output.indexOf("\nminimised:")))
})
