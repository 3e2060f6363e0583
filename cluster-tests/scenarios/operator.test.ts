// Checks that the operator workload passes, that its failures can be replayed, and that its planted bugs still apply.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, test } from "vitest"
import { OPERATOR_BUGS } from "../planted/operator-bugs.ts"
import { filesOf, planted } from "../planted/planted-bug.ts"
import { ROOT, belvedere } from "./command.ts"

const read = (file: string): string => readFileSync(join(ROOT, file), "utf8")

test("30 seeds of the operator workload", async () => {
  const { code, output } = await belvedere("simulate --workload operator --seeds 30")
  expect(code, output.slice(-6000)).toBe(0)
  expect(output.match(/: ok/g)).toHaveLength(30)
})

test("a failure lists the operations, and the command that is printed replays it event for event", async () => {
  const { code, output } = await belvedere("simulate --workload operator --seeds 500", "future-ballot-spreads")
  expect(code, output).toBe(1)
  expect(output).toMatch(/operations:\n[^]*set the clock of node/)
  const again = await belvedere(/replay: npm run belvedere -- (.*)/.exec(output)![1]!, "future-ballot-spreads")
  expect(again.output).toContain("FAILED")
  expect(output.endsWith(again.output), again.output).toBe(true)
})

test.each(OPERATOR_BUGS)("$name still matches its source and is listed in testing.md", (bug) => {
  for (const file of filesOf(bug)) expect(planted(bug, read(file), file)).not.toBe(read(file))
  expect(read("docs/internals/testing.md")).toContain(`\`${bug.name}\``)
})

test.each([
  ["operator,bank", "cannot be combined"],
  ["operator --knobs copies=3", "--knobs does not apply"],
  ["operator --minimise least.txt", "--minimise does not apply"],
])("--workload %s is a usage error", async (args, message) => {
  expect(await belvedere(`simulate --workload ${args}`)).toEqual({ code: 2, output: expect.stringContaining(message) })
})
