import { expect, test } from "vitest"
import { createLog } from "./log.ts"
import { withoutRepeats } from "./repeated-failures.ts"

test("a failure is logged once while it lasts, and again if it returns", () => {
  const lines: string[] = []
  let nowMs = 0
  const raw = createLog("INFO", (line) => lines.push(line.replace(/.* - /, "").trim()))
  const log = withoutRepeats(raw, { monotonicMs: () => nowMs })
  for (let file = 1; file < 10; file++, nowMs += 60_000) {
    log.error(`0000000${file}.sst: ENOSPC`)
    log.error(`0000000${file % 2}.sst: EIO`)
    log.error(`0000000${1 - (file % 2)}.sst: EIO`)
  }
  nowMs += 60_000
  log.error("00000010.sst: ENOSPC")
  expect(lines).toEqual(["00000001.sst: ENOSPC", "00000001.sst: EIO", "00000000.sst: EIO", "00000010.sst: ENOSPC"])
})
