import { expect, test } from "vitest"
import { memtableSpaceFor } from "./config.ts"
import { fileCacheSizeFor } from "./storage-settings.ts"

test.each([
  // MiB of memory, of memtables, of the file cache
  [256, 16, 16],
  [1024, 64, 64],
  [4096, 64, 128],
  [8192, 128, 128],
  [65536, 256, 128],
])("a node that may have %i MiB", (memory, memtables, cache) => {
  expect([memtableSpaceFor(memory * 2 ** 20) / 2 ** 20, fileCacheSizeFor(memory * 2 ** 20) / 2 ** 20]).toEqual([
    memtables,
    cache,
  ])
})
