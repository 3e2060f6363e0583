import { expect, test } from "vitest"
import { memtableSpaceFor } from "./config.ts"
import { fileCacheSizeFor } from "./storage-settings.ts"

test.each([
  // In MiB: the node's memory, the expected memtable space, and the expected file cache size.
  [256, 16, 16],
  [1024, 64, 64],
  [4096, 64, 128],
  [8192, 128, 128],
  [65536, 256, 128],
])("default sizes for a node with %i MiB", (memory, memtables, cache) => {
  expect([memtableSpaceFor(memory * 2 ** 20) / 2 ** 20, fileCacheSizeFor(memory * 2 ** 20) / 2 ** 20]).toEqual([
    memtables,
    cache,
  ])
})
