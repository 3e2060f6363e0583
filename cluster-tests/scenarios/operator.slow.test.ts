// Checks that the operator workload passes, and that its failures can be replayed.
import { expect, test } from "vitest"
import { PAIR_COUNT } from "../../simulation/operator/plan.ts"
import { belvedere, testSimulation } from "./command.ts"
import { sampled } from "../tiers/sample.ts"

testSimulation("--workload operator", 4, 30)
testSimulation("--workload operator --no-damage", 4, 30)
// The full run has every pair of operations, in blocks that end within a test's time limit.
const BLOCKS = 5
for (let block = 0; block < BLOCKS; block++)
  testSimulation("--workload overlaps", 1, PAIR_COUNT / BLOCKS, 1 + (block * PAIR_COUNT) / BLOCKS)

test("the overlapping operations find a keyspace that is spread without its data", async () => {
  const { output } = await belvedere("simulate --workload overlaps --seed 30 --seeds 1", "displaced-spreading")
  expect(output).toMatch(/spread, then spread-empty[^]*a write at ALL is lost/)
})

test.runIf(sampled(false, true))(
  "a failure lists the operations, and the command that is printed replays it event for event",
  async () => {
    const { code, output } = await belvedere(
      "simulate --workload operator --no-damage --seeds 500",
      "purge-without-proof",
    )
    expect(code, output).toBe(1)
    expect(output).toMatch(/operations:\n.* start \d+ nodes[^]* days pass/)
    const again = await belvedere(/replay: npm run belvedere -- (.*)/.exec(output)![1]!, "purge-without-proof")
    expect(again.output).toContain("FAILED")
    expect(output.endsWith(again.output), again.output).toBe(true)
  },
)

test.each([
  ["bank --no-damage", "applies only to"],
  ["overlaps --nodes 3", "--nodes does not apply"],
  ["operator,bank", "cannot be combined"],
  ["operator --knobs copies=3", "--knobs does not apply"],
  ["operator --minimise least.txt", "--minimise does not apply"],
])("--workload %s is a usage error", async (args, message) => {
  expect(await belvedere(`simulate --workload ${args}`)).toEqual({ code: 2, output: expect.stringContaining(message) })
})
