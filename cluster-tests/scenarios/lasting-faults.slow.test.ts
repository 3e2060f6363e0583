// The step `tolerate`. The first tests also catch the planted bugs of ../planted/ailing-bugs.ts.
import { expect, test } from "vitest"
import { drawScenario } from "../../simulation/scenario/draw-scenario.ts"
import { parseScenario } from "../../simulation/scenario/parse-scenario.ts"
import { type SimulationResult, simulate } from "../../simulation/scenario/simulate.ts"
import { textTimeLine } from "../../simulation/scenario/time-line.ts"

const run = (...lines: string[]): Promise<SimulationResult> => simulate(parseScenario(lines.join("\n")), 1)

test.each([
  ["stages beside a slow disk", "nodes=3", "stages", "disk-slow node3 1s", "node3"],
  ["logged batches beside a full disk", "nodes=3 segmentBytes=4096", "batches", "disk-full node3", "node3"],
  ["views beside a full disk", "nodes=3 segmentBytes=4096", "registers", "disk-full node3", "node3"],
  ["schema changes beside a leader with a hung disk", "nodes=3", "schema-changes sets", "disk-slow node1 1d", "node1"],
  [
    "contended conditions beside a hung disk",
    "nodes=4 copies=4",
    "conditional-updates bank",
    "disk-slow node3 1d",
    "node3",
  ],
  ["counters beside a hung disk", "nodes=4 sync=batch", "counters", "disk-slow node1 1d", "node1"],
  ["counters beside a full disk", "nodes=4 segmentBytes=4096", "counters", "disk-full node1", "node1"],
  ["transactions beside pauses", "nodes=3", "transactions", "wait 1s", "node2 --pause 3s --every 4s"],
])("%s work", async (_, knobs, workloads, fault, tolerated) => {
  const { failure } = await run(`cluster ${knobs}`, `load ${workloads}`, fault, `tolerate ${tolerated}`)
  expect(failure?.message).toBeUndefined()
})

test("a fault that peers do not notice fails the step, unless it is declared as mild", async () => {
  const lines = ["cluster nodes=3", "load batches", "delay 150ms node3-node1", "delay 150ms node3-node2"]
  expect((await run(...lines, "tolerate node3")).failure?.message).toMatch(
    /ks.batches_left at QUORUM: the median is \d{3} ms, and \d ms beside dead nodes/,
  )
  expect((await run(...lines, "tolerate node3 --mild")).failure).toBeNull()
})

test("what fails beside a dead node too is not judged, and the step ends with a healthy cluster", async () => {
  const lines = ["cluster nodes=3 copies=1", "load sets", "partition node3", "tolerate node3"]
  const { failure, history } = await run(...lines, "node3 ALL SELECT key FROM system.local")
  expect(failure).toBeNull()
  expect(textTimeLine(history)).toContain("error unavailable")
})

test("a generated scenario has the step after its earlier faults, but not for a user's workload", () => {
  const options = { nodes: [3, 3], knobs: { copies: 3, dataCenters: 1 } } as const
  expect(drawScenario(1, options)).toMatch(/\ncheck\nload sets .*\ntolerate node\d.*\n$/s)
  expect(drawScenario(1, { ...options, workloads: ["seats.mjs"] })).toMatch(/\ncheck\n$/)
})

test.each([
  ["tolerate node1", "line 1: `tolerate` needs a running `load`"],
  ["load sets\ncheck\ntolerate node1", "line 3: `tolerate` needs a running `load`"],
  ["load sets\ntolerate", "expected the faulty nodes"],
  ["load sets\ntolerate node4", "expected one of"],
  ["load sets\ntolerate node1 --pause 3s", "expected the faulty nodes"],
  ["load sets\ntolerate node1 --pause 3s --every 3s", "shorter than --every"],
])("a mistake is reported before anything runs: %j", (text, message) => {
  expect(() => parseScenario(text)).toThrow(message)
})
