import { mkdirSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, onTestFinished, test } from "vitest"
import { automaticNodeCount } from "./node-count.ts"

test.each([
  { cores: 32, gibibytes: 128, files: [], count: 32 },
  { cores: 32, gibibytes: 4.5, files: [], count: 2 },
  { cores: 32, gibibytes: 4.5, files: ["node1", "node2", "node3", "node4"], count: 4 },
  { cores: 2, gibibytes: 0.5, files: [], count: 1 },
  { cores: 192, gibibytes: 512, files: [], count: 100 },
  { cores: 32, gibibytes: 128, files: ["node1", "node3"], count: 3 },
  { cores: 32, gibibytes: 128, files: ["metadata"], count: 1 },
  { cores: 32, gibibytes: 128, files: ["metadata.spare"], count: 1 },
])("--nodes auto with $cores cores, $gibibytes GiB and $files runs $count", ({ cores, gibibytes, files, count }) => {
  const data = mkdtempSync(join(tmpdir(), "belvedere-count-"))
  onTestFinished(() => rmSync(data, { recursive: true }))
  for (const name of files) mkdirSync(join(data, name))
  expect(automaticNodeCount({ data }, { cores, memoryBytes: gibibytes * 2 ** 30 })).toBe(count)
})
