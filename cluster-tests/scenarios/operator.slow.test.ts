// Checks that the operator workload passes, and that its failures can be replayed.
import { expect, test } from "vitest"
import { belvedere, testSimulation } from "./command.ts"
import { sampled } from "../tiers/sample.ts"

testSimulation("--workload operator", 4, 30)
testSimulation("--workload operator --no-damage", 4, 30)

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
  ["operator,bank", "cannot be combined"],
  ["operator --knobs copies=3", "--knobs does not apply"],
  ["operator --minimise least.txt", "--minimise does not apply"],
])("--workload %s is a usage error", async (args, message) => {
  expect(await belvedere(`simulate --workload ${args}`)).toEqual({ code: 2, output: expect.stringContaining(message) })
})
