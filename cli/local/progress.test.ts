import { expect, test, vi } from "vitest"
import { Progress } from "./progress.ts"

test("without a terminal, a line with the elapsed time is printed every two seconds", () => {
  const lines: string[] = []
  let nowMs = 500
  const progress = new Progress(
    "Loading",
    (line) => lines.push(line),
    false,
    () => nowMs,
  )
  for (let step = 1; step <= 9; step++) {
    nowMs += 550
    progress.update(step / 10)
  }
  expect(lines).toEqual(["Loading", "Loading: 40 % after 2.2 s", "Loading: 80 % after 4.4 s"])
})

test("the bar shows the elapsed time", async () => {
  const isTTY = process.stdout.isTTY
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true)
  process.stdout.isTTY = true
  let nowMs = 0
  const progress = new Progress(
    "Loading",
    () => undefined,
    true,
    () => nowMs,
  )
  try {
    nowMs = 3400
    progress.update(0.5)
    await expect
      .poll(() => write.mock.calls.map(([text]) => text).join(""), { timeout: 60_000 })
      .toContain("| 50 % after 3.4 s")
  } finally {
    progress.stop()
    process.stdout.isTTY = isTTY
    write.mockRestore()
  }
})
