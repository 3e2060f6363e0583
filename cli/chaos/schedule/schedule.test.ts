import { createHash } from "node:crypto"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { afterAll, expect, test } from "vitest"
import { type Profile, generateSchedule } from "./profiles.ts"
import { type ClusterShape, type Step, readSchedule, writeSchedule } from "./schedule.ts"
import { shrinkSteps } from "./shrink.ts"

const directory = mkdtempSync(join(tmpdir(), "belvedere-"))
const file = join(directory, "schedule.json")
afterAll(() => rmSync(directory, { recursive: true }))

function firstSteps(profile: Profile, seed: number, isSteered = true, shape: ClusterShape = { nodes: 3 }): Step[] {
  const steps: Step[] = []
  for (const step of generateSchedule(profile, seed, shape, isSteered).steps) if (steps.push(step) === 40) break
  return steps
}

test.each([
  ["survivable", "delay disk-slow pause reply"],
  ["timeouts", "reply"],
  ["partitions", "drop partition"],
  ["bandwidth", "bandwidth"],
  ["views", "view-lag"],
  ["all", "bandwidth delay disk-slow drop kill partition pause reply stop view-lag"],
] as const)("the profile %s follows its seed, has valid faults and can be saved", (profile, verbs) => {
  const steps = firstSteps(profile, 7)
  expect(firstSteps(profile, 7)).toEqual(steps)
  expect(firstSteps(profile, 8)).not.toEqual(steps)
  expect(new Set(steps.flatMap(({ faults }) => faults.map((fault) => fault.split(" ")[0])))).toEqual(
    new Set(verbs.split(" ")),
  )
  writeSchedule(file, { seed: 7, nodes: 3, steps })
  expect(readSchedule(file)).toEqual({ seed: 7, nodes: 3, steps })
})

test.each([
  ["survivable", /^delay \d+ms datacenter1-datacenter2$/],
  ["partitions", /^partition datacenter2$/],
  ["all", /^partition datacenter\d --one-way$/],
] as const)("with two data centres, the profile %s has the fault %s and can be saved", (profile, fault) => {
  const shape = { nodes: 4, dataCenters: 2, racks: 2 }
  const steps = firstSteps(profile, 7, true, shape)
  expect(steps.flatMap(({ faults }) => faults)).toContainEqual(expect.stringMatching(fault))
  writeSchedule(file, { seed: 7, ...shape, steps })
  expect(readSchedule(file)).toEqual({ seed: 7, ...shape, steps })
})

test.each([
  [{ dataCenters: 4 }, '"dataCenters" must be a whole number from 1 to 3'],
  [{ racks: 0 }, '"racks" must be'],
  [{ steps: [{ faults: ["kill datacenter2"] }] }, "must name one of node1, node2, node3, datacenter1"],
  [{ version: 2 }, '"version": 1'],
  [{ nodes: 1 }, '"nodes" must be'],
  [{ steps: [null] }, '"faults" must be'],
  [{ steps: [{ faults: ["kill node4"] }] }, "must name one of node1, node2, node3"],
  [{ steps: [{ faults: ["flood"] }] }, 'unknown fault "flood"'],
  [{ steps: [{ faults: [], waitMs: -1 }] }, '"waitMs" must be'],
])("a file with %j is rejected", (change, message) => {
  writeFileSync(file, JSON.stringify({ version: 1, seed: 1, nodes: 3, steps: [], ...change }))
  expect(() => readSchedule(file)).toThrow(message)
})

test("steering adds one fault to each step, and leaves the seed's other faults as they are", () => {
  const steered = expect.stringContaining("reply --applied --suspect") as string
  expect(firstSteps("all", 7)).toEqual(
    firstSteps("all", 7, false).map((step) => ({ ...step, faults: [...step.faults, steered] })),
  )
})

test("view lag and limited bandwidth leave a seed with the other faults that it had in release 0.7.0", () => {
  const steps = firstSteps("all", 7).map((step) => ({
    ...step,
    faults: step.faults.filter((each) => each !== "view-lag" && each !== "bandwidth 2Mbit"),
  }))
  expect(createHash("sha1").update(JSON.stringify(steps)).digest("hex")).toBe(
    "d4a9a8d0d731af2f3b88bfd8fa521a25cc2dee92",
  )
})

test("shrinking keeps the faults that the failure needs, at their times", async () => {
  const steps = [0, 1, 2, 3, 4].map((index) => ({ waitMs: 1, durationMs: 10, faults: [`a${index}`, `b${index}`] }))
  const needing = (needed: string[]) =>
    shrinkSteps(steps, async (left) => needed.every((fault) => left.some(({ faults }) => faults.includes(fault))))
  expect(await needing(["b1", "a4"])).toEqual([
    { waitMs: 12, durationMs: 10, faults: ["b1"] },
    { waitMs: 23, durationMs: 10, faults: ["a4"] },
  ])
  expect(await needing([])).toEqual([])
  expect(await needing(["absent"])).toEqual(steps)
})
