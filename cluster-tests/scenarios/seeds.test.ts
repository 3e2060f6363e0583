import { expect, test } from "vitest"
import { belvedere } from "./command.ts"

test("300 seeds over all workloads", async () => {
  const { code, output } = await belvedere("simulate --seeds 300 --nodes 3..5 --faults 2")
  expect(code, output.slice(-3000)).toBe(0)
  expect(output.match(/: ok/g)).toHaveLength(300)
})
