// Measures how the storage engine's reads grow with a table's files and deleted rows. Each line compares the CPU time of
// one read in a small table and in a large one, whose files are small and cached.
//
//   npm run bench -- many-files [--windows 365] [--deleted 10000000] [--files 5950]
import { strictEqual } from "node:assert"
import { parseArgs } from "node:util"
import { digestRange } from "../data/range-digest.ts"
import { MAX_TOKEN, MIN_TOKEN, compareTokens, tokenOf } from "../data/token.ts"
import type { Store } from "../storage/store.ts"
import { itemMutation, strategyOf, tableWith } from "../storage/testing-store.ts"
import { type ReadSpec, commandOf, simplePut, slice } from "../storage/testing.ts"
import { type Row, printTable } from "./report.ts"
import { withStore } from "./storage-belvedere.ts"
import { inDirectory } from "./storage-measure.ts"

const OPTIONS = {
  windows: { type: "string", default: "365" },
  deleted: { type: "string", default: "10000000" },
  files: { type: "string", default: "5950" },
} as const
const TABLE = tableWith({ compaction: strategyOf("SizeTiered", { enabled: "false" }) })
const CACHE_BYTES = 128 << 20
const WINDOW_ROWS = 100
const SENSORS = 5
const SHARDED_ROWS = 240_000
const FLUSHED_ROWS = 1_000_000
const ROUNDS = 7
const READS = 5000

/** Fills the store, and returns the microseconds of each kind of read. */
type Workload = (store: Store, size: number) => Promise<Record<string, number>>

export async function benchManyFiles(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  printTable([
    ...(await compare(timeSeries, "windows", [1, Number(values.windows)])),
    ...(await compare(deletions, "rows", [1000, Number(values.deleted)])),
    ...(await compare(shards, "files", [60, Number(values.files)])),
  ])
}

async function compare(workload: Workload, unit: string, sizes: readonly [number, number]): Promise<Row[]> {
  const results: Record<string, number>[] = []
  for (const size of sizes)
    await inDirectory(async (directory) => {
      results.push(await withStore(directory, TABLE, CACHE_BYTES, (store) => workload(store, size)))
    })
  return Object.entries(results[0]!).map(([read, small]) => {
    const large = results[1]![read]!
    return { read, sizes: `${sizes.join(" and ")} ${unit}`, "small us": small, "large us": large, ratio: large / small }
  })
}

const timeSeries: Workload = async (store, windows) => {
  for (let row = 0; row < windows * WINDOW_ROWS; row++) {
    for (let sensor = 0; sensor < SENSORS; sensor++) await write(store, simplePut(`s${sensor}`, row, row + 1, "v"))
    if ((row + 1) % WINDOW_ROWS === 0) await store.flush()
  }
  const middle = (windows * WINDOW_ROWS) / 2
  return {
    "newest ten rows": await readMicros(store, { key: "s1", reversed: true }, 10),
    "ten rows from the middle": await readMicros(store, { key: "s1", slices: [slice(middle, null)] }, 10),
    "one row": await readMicros(store, { key: "s1", slices: [slice(middle, middle)] }, 1),
    "digest, per row": await digestMicros(store, windows * WINDOW_ROWS * SENSORS),
  }
}

const deletions: Workload = async (store, rows) => {
  for (let row = 0; row < rows + 10; row++) {
    await write(store, simplePut("k", row, 1, "v"))
    if (row % FLUSHED_ROWS === FLUSHED_ROWS / 2) await store.flush()
  }
  await store.flush()
  await write(store, itemMutation("k", 2, { kind: "range", from: 0, to: rows - 1, second: 1 }))
  const range = await readMicros(store, { key: "k" }, 10)
  await write(store, itemMutation("k", 3, { kind: "partition", second: 1 }))
  return { "past a range deletion": range, "deleted partition": await readMicros(store, { key: "k" }, 0) }
}

const shards: Workload = async (store, files) => {
  const keys = Array.from({ length: SHARDED_ROWS }, (_, at) => ({
    key: `k${at}`,
    token: tokenOf(Buffer.from(`k${at}`)),
  }))
  keys.sort((a, b) => compareTokens(a.token, b.token))
  for (let file = 0, at = 0; file < files; file++) {
    while (at * files < (file + 1) * keys.length) await write(store, simplePut(keys[at++]!.key, 0, 1, "v"))
    await store.flush()
  }
  return {
    "one partition": await readMicros(store, { key: "k1" }, 1),
    "digest, per row": await digestMicros(store, keys.length),
  }
}

function write(store: Store, mutation: Buffer): unknown {
  return store.apply(mutation, "client", null)
}

function readMicros(store: Store, spec: Omit<ReadSpec, "table">, expectedRows: number): Promise<number> {
  const command = commandOf({ table: TABLE, limit: 10, ...spec })
  let rows = 0
  const sink = { partition() {}, rangeTombstone() {}, row: () => ++rows > 0, partitionEnd() {} }
  return minMicros(READS, async () => {
    rows = 0
    for (let read = 0; read < READS; read++) await store.read(command, sink)
    strictEqual(rows, expectedRows * READS)
  })
}

/** What repair does on each replica. */
function digestMicros(store: Store, rows: number): Promise<number> {
  const range = { start: MIN_TOKEN, end: MAX_TOKEN }
  const repeats = Math.ceil(SHARDED_ROWS / rows)
  return minMicros(rows * repeats, async () => {
    for (let left = repeats; left > 0; left--) {
      const cursor = store.cursor(TABLE.id, range, null)
      const leaves = await digestRange(cursor, TABLE, { range, leaves: [range], cut: 0 }, async () => true)
      strictEqual(leaves?.[0]?.rows, rows)
    }
  })
}

async function minMicros(count: number, run: () => Promise<void>): Promise<number> {
  let lowest = Infinity
  for (let round = 0; round < ROUNDS; round++) {
    const before = process.cpuUsage()
    await run()
    const { user, system } = process.cpuUsage(before)
    lowest = Math.min(lowest, (user + system) / count)
  }
  return lowest
}
