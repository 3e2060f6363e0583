// Three real nodes on small file systems hold a table with a TTL and a view, which clients read at QUORUM. An outage makes
// every disk fill up, and the cluster must recover without an operator. Mounting the file systems needs root.
import { execFileSync } from "node:child_process"
import { randomBytes } from "node:crypto"
import { mkdirSync, mkdtempSync, rmSync, statfsSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { setTimeout } from "node:timers/promises"
import { expect, onTestFinished, test } from "vitest"
import { LocalCluster } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS, LONG_TIMEOUTS, TestCluster } from "../processes/cluster.ts"

const MEBIBYTES = [160, 160, 110]
const SIZES = [
  "--memtable-space",
  "8",
  "--commitlog-segment-size",
  "2",
  "--commitlog-total-space",
  "8",
  "--tokens",
  "2",
]
const OPTIONS = `gc_grace_seconds = 60 AND compaction = {'class': 'TimeWindowCompactionStrategy',
  'compaction_window_unit': 'MINUTES', 'compaction_window_size': 1, 'expired_sstable_check_frequency_seconds': 10}`
const LIMIT_MS = 30 * 60_000

test.runIf(process.getuid?.() === 0)("full disks recover by themselves", { timeout: 4 * LIMIT_MS }, async () => {
  const directory = mkdtempSync(join(tmpdir(), "belvedere-"))
  const mounts = MEBIBYTES.map((size, index) => {
    const path = join(directory, `node${index + 1}`)
    mkdirSync(path)
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${size}m`, "tmpfs", path])
    return path
  })
  const nodeArguments = [...LONG_TIMEOUTS, ...SIZES]
  const local = await LocalCluster.create({ nodes: 3, directory, firstAddress: FIRST_ADDRESS, nodeArguments })
  const cluster = new TestCluster(local, join(directory, "unused"))
  let isLoading = true
  onTestFinished(async () => {
    isLoading = false
    await cluster.stop()
    for (const path of mounts) execFileSync("umount", [path])
    rmSync(directory, { recursive: true })
  })
  await cluster.start()
  const client = await cluster.client(1)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await client.execute(`CREATE TABLE ks.t (k int, at int, g int, v blob, PRIMARY KEY (k, at))
    WITH default_time_to_live = 30 AND ${OPTIONS}`)
  await client.execute(`CREATE MATERIALIZED VIEW ks.v AS SELECT * FROM ks.t
    WHERE k IS NOT NULL AND at IS NOT NULL AND g IS NOT NULL PRIMARY KEY (g, k, at) WITH ${OPTIONS}`)

  const load = { rowsPerRound: 50, acceptedInARow: 0, wasFull: new Set<number>() }
  const usedMebibytes = () =>
    mounts.map((path) => statfsSync(path)).map((fs) => Math.round(((fs.blocks - fs.bfree) * fs.bsize) / 2 ** 20))
  const execute = (text, values) => client.execute(text, values, { prepare: true })
  const clients = (async () => {
    for (let [round, at] = [0, 0]; round < 100_000; round++) {
      const insert = () =>
        execute("INSERT INTO ks.t (k, at, g, v) VALUES (?, ?, ?, ?)", [at % 50, at, at++ % 97, randomBytes(10_000)])
      const writes = await Promise.allSettled(Array.from({ length: load.rowsPerRound }, insert))
      load.acceptedInARow = writes.every(({ status }) => status === "fulfilled") ? load.acceptedInARow + 1 : 0
      await Promise.allSettled([
        execute("SELECT at FROM ks.t WHERE k = ?", [round % 50]),
        execute("SELECT at FROM ks.v WHERE g = ?", [round % 97]),
      ])
      for (const node of [1, 2, 3])
        if ((await cluster.health(node).catch(() => null))?.canStore === false) load.wasFull.add(node)
      if (round % 20 === 0)
        console.log(`round ${round}: ${usedMebibytes().join(", ")} MiB, ${load.acceptedInARow} rounds accepted`)
      if (!isLoading) return
      await setTimeout(1000)
    }
  })()
  const until = (what, check) => cluster.until(what, async () => load, check, LIMIT_MS)

  await until("written", () => load.acceptedInARow >= 10)
  await cluster.kill(3)
  await until("full", () => load.wasFull.has(1) && load.wasFull.has(2))
  load.rowsPerRound = 5
  await cluster.restart(3)
  await until("full on every node", () => load.wasFull.size === 3)
  await until("recovered", () => load.acceptedInARow >= 60 && usedMebibytes().every((used) => used < 80))
  isLoading = false
  await clients
  for (const node of [1, 2, 3]) expect((await cluster.health(node)).canStore).toBe(true)
})
