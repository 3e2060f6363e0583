import fs from "node:fs"
import { syncBuiltinESMExports } from "node:module"
import { tmpdir } from "node:os"
import { expect, onTestFinished, test, vi } from "vitest"
import { RealDisk } from "./real-disk.ts"

test("Node.js reports the size in which blocks are counted", () => {
  expect(fs.statfsSync(tmpdir()).frsize).toBeGreaterThan(0)
})

test("free blocks are not counted in the transfer size, which is far larger on virtiofs", () => {
  const statfs = vi.spyOn(fs, "statfsSync").mockReturnValue({ bavail: 10, bsize: 1 << 20, frsize: 4096 } as fs.StatsFs)
  syncBuiltinESMExports()
  onTestFinished(() => {
    statfs.mockRestore()
    syncBuiltinESMExports()
  })
  expect(new RealDisk().freeBytes(tmpdir())).toBe(40_960)
})
