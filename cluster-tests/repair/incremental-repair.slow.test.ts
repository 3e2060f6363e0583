// What a repair hashes and reads, counted in rows, and the events after which it must compare everything again.
import { afterEach, expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DigestExchange } from "../../coordinator/repair/digest-exchange.ts"
import { KeptHashes } from "../../coordinator/repair/kept-hashes.ts"
import { ProofRound } from "../../coordinator/repair/proof-round.ts"
import { RepairProofs } from "../../coordinator/repair/repair-proofs.ts"
import { DEFAULT_SIZES, type InternalSizes } from "../../data/support/internal-sizes.ts"
import { MutationWriter } from "../../data/rows/mutation.ts"
import { ringFraction } from "../../data/ring/range-set.ts"
import { NodeCoordinator } from "../../coordinator/node-coordinator.ts"
import { ResponseWriter } from "../../coordinator/reads/read-response.ts"
import { readResponse } from "../../coordinator/reads/response-reader.ts"
import { highOf, lowOf } from "../../data/support/timestamp.ts"
import { compareTokens, tokenOf } from "../../data/ring/token.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import { Buffer } from "../../runtime/pure.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { run } from "../simulated/members.ts"
import { refill } from "../recovery/damaged-cluster.ts"

const ROWS = 200
const FIRST_KEY = Buffer.alloc(4)
const insert = (k: number, c: number, v = 0): string => `INSERT INTO ks.t (k, c, v) VALUES (${k}, ${c}, ${v})`

afterEach(() => void vi.restoreAllMocks())

/** Three repaired replicas. Partition 0 has half of the rows, and each other partition has one. */
async function start(sizes: Partial<InternalSizes> = {}): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 3,
    sizes: { ...DEFAULT_SIZES, repairBaselineFromBytes: 1, ...sizes },
    warned: () => undefined,
    onError: () => undefined,
    configure: () => ({
      tokensPerNode: 1,
      autoRepair: false,
      storage: { ...DEFAULT_STORAGE_SETTINGS, diskFailurePolicy: "best_effort" },
    }),
  })
  await run(cluster, 1, "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await run(cluster, 1, "CREATE TABLE ks.t (k int, c int, s int static, v int, PRIMARY KEY (k, c))")
  const rows = Array.from({ length: ROWS }, (_, row) => insert(row < ROWS / 2 ? 0 : row, row))
  await run(cluster, 1, `BEGIN UNLOGGED BATCH ${rows.join(";")} APPLY BATCH`, CONSISTENCY.all)
  await cluster.sleep(3000)
  expect(await repair(cluster)).toEqual({ hashed: 3 * ROWS, mutations: 0 })
  await cluster.sleep(6000)
  return cluster
}

/** Repairs all ranges, and checks that the replicas are then equal. `hashed` counts the rows of all replicas. */
async function repair(cluster: SimulatedCluster, isFull = false): Promise<{ hashed: number; mutations: number }> {
  const scans = vi.spyOn(KeptHashes.prototype, "add").mockClear()
  const { repairs } = cluster.node(1).parts
  const table = cluster.table("ks", "t")
  let mutations = 0
  for (const session of repairs.sessions({ tables: [table], isPrimary: false, range: null }))
    mutations += await cluster.wait(repairs.repair(session, { isFull, isSlow: false }))
  const first = await cluster.contents(1, table)
  for (const node of [2, 3]) expect((await cluster.contents(node, table)).equals(first), `node ${node}`).toBe(true)
  return { hashed: scans.mock.calls.flatMap((call) => call[2]).reduce((sum, { rows }) => sum + rows, 0), mutations }
}

/** Node 3 is damaged. After its refill, a repair finds the replicas equal, without relying on the old baseline. */
async function expectRefillFirst(cluster: SimulatedCluster): Promise<void> {
  await expect(repair(cluster)).rejects.toThrow("run nodetool refill")
  await refill(cluster, 3)
  const { hashed, mutations } = await repair(cluster)
  expect([hashed > ROWS, mutations]).toEqual([true, 0])
}

async function restart(cluster: SimulatedCluster, node: number, meanwhile = async () => {}): Promise<void> {
  cluster.kill(node)
  await meanwhile()
  await cluster.restart(node)
  await cluster.simulation.run(() => cluster.isStable, { maxMs: 60_000 })
}

function missOnThird(cluster: SimulatedCluster, ...statements: string[]): Promise<void> {
  vi.spyOn(cluster.node(1).hints, "add").mockReturnValue(false)
  return restart(cluster, 3, async () => {
    for (const statement of statements) await run(cluster, 1, statement, CONSISTENCY.quorum)
    await cluster.sleep(20_000)
  })
}

/** A partition deletion with a current timestamp, which died long before any cutoff. */
function oldTombstone(cluster: SimulatedCluster, key: Buffer): Buffer {
  const now = cluster.simulation.clock.nowMicros()
  const writer = new MutationWriter()
  writer.begin(key, 0, key.length)
  writer.beginUpdate(cluster.table("ks", "t").id)
  writer.partitionDeletion({ timestampHigh: highOf(now), timestampLow: lowOf(now), localDeletionTime: 1 })
  writer.endUpdate()
  return Buffer.from(writer.end())
}

/** Repairs the range of the key in full, without checking the result. */
function repairRangeOf(cluster: SimulatedCluster, key: Buffer): Promise<number> {
  const { repairs } = cluster.node(1).parts
  const sessions = repairs.sessions({ tables: [cluster.table("ks", "t")], isPrimary: false, range: null })
  const session = sessions.find(({ range }) => compareTokens(tokenOf(key), range.end) <= 0)!
  return cluster.wait(repairs.repair(session, { isFull: true, isSlow: false }))
}

test("only the differing rows are read, also in a wide partition", async () => {
  const cluster = await start()
  await missOnThird(cluster, insert(0, 7, 1), insert(0, 70, 1), insert(150, 150, 1), insert(999, 0))
  const reconcile = vi.spyOn(NodeCoordinator.prototype, "reconcile")
  expect(await repair(cluster, true)).toEqual({ hashed: 3 * ROWS + 2, mutations: 3 })
  const read = new ResponseWriter()
  for (const [command] of reconcile.mock.calls)
    await cluster.wait(Promise.resolve(cluster.node(1).store.read(command, read)))
  expect(readResponse(read.out.take()).flatMap(({ rows }) => rows)).toHaveLength(4)
})

test("after restarts nothing is hashed, and the proof still advances", async () => {
  const cluster = await start()
  for (const node of [1, 2, 3]) await restart(cluster, node)
  const confirm = vi.spyOn(RepairProofs.prototype, "confirm")
  const nowSeconds = Math.floor(cluster.simulation.clock.nowMicros() / 1e6)
  expect(await repair(cluster)).toEqual({ hashed: 0, mutations: 0 })
  const proofs = [...new Set(confirm.mock.contexts as RepairProofs[])]
  expect(proofs.map((one) => one.provenBefore(cluster.table("ks", "t")) >= nowSeconds)).toEqual([true, true, true])
})

test("only new writes are hashed, even if one replica has compacted them with old data", async () => {
  const cluster = await start()
  for (const round of [1, 2]) {
    for (const row of [110, 120, 130]) await run(cluster, 1, insert(row + round, row + round, 1), CONSISTENCY.all)
    await cluster.wait(cluster.node(2).store.operations!.compact([cluster.table("ks", "t").id]))
    expect(await repair(cluster)).toEqual({ hashed: 9, mutations: 0 })
  }
})

test.each<Partial<InternalSizes>>([{}, { repairHashBytes: 1 }, { repairHashRows: 2 }, { repairPageBytes: 100 }])(
  "every kind of missed write is repaired incrementally, with the sizes %j",
  async (sizes) => {
    const cluster = await start(sizes)
    await missOnThird(
      cluster,
      ...[1, 2, 3, 25].map((row) => insert(0, row, 1)),
      "DELETE FROM ks.t WHERE k = 0 AND c > 10 AND c <= 20",
      "DELETE FROM ks.t WHERE k = 0 AND c > 90",
      "DELETE v FROM ks.t WHERE k = 0 AND c = 50",
      "DELETE FROM ks.t WHERE k = 101",
      "UPDATE ks.t SET s = 1 WHERE k = 102",
    )
    expect((await repair(cluster)).hashed).toBe(18)
    await missOnThird(cluster, `${insert(999, 0)} USING TIMESTAMP -5`)
    expect((await repair(cluster)).mutations).toBe(1)
  },
)

test("a new tombstone that is dated before the cutoff still deletes the old rows of other replicas", async () => {
  const cluster = await start()
  await cluster.wait(Promise.resolve(cluster.node(3).store.apply(oldTombstone(cluster, FIRST_KEY), "hint", null)))
  await cluster.sleep(1000)
  await restart(cluster, 3)
  expect((await repair(cluster)).mutations).toBe(2)
})

test.each(["lost", "corrupt"])("the rows of a %s SSTable are restored", async (damage) => {
  const cluster = await start()
  const [path] = cluster.node(3).store.operations!.sstablesWith(cluster.table("ks", "t").id, tokenOf(FIRST_KEY))
  await restart(cluster, 3, async () => {
    const disk = cluster.simulation.disk(3)
    if (damage === "lost") disk.remove(path!)
    else disk.corrupt(path!, disk.contents(path!).length - 1)
  })
  await expectRefillFirst(cluster)
})

test("a replica whose baseline is from an earlier repair is compared in full", async () => {
  const cluster = await start()
  const confirm = vi.spyOn(cluster.node(3).store.operations!.baselines, "confirm").mockReturnValue()
  await repair(cluster, true)
  confirm.mockRestore()
  await restart(cluster, 3)
  expect((await repair(cluster)).hashed).toBe(3 * ROWS)
})

test("a baseline that opens only after the scan does not hide a deletion", async () => {
  const cluster = await start()
  const { store } = cluster.node(3)
  const { baselines } = store.operations!
  const open = vi.spyOn(baselines, "open").mockReturnValueOnce(new Promise(() => {}))
  vi.spyOn(ProofRound.prototype, "complete").mockImplementationOnce(async function (this: ProofRound) {
    await store.apply(oldTombstone(cluster, FIRST_KEY), "hint", null)
    await baselines.open(...open.mock.calls[0]!)
    return this.complete()
  })
  await repairRangeOf(cluster, FIRST_KEY)
  await cluster.sleep(6000)
  await restart(cluster, 1)
  expect((await repair(cluster)).mutations).toBe(2)
})

test.each([false, true])(
  "an old tombstone that arrives before the baseline opens is delivered (restart: %s)",
  async (restarts) => {
    const cluster = await start()
    if (restarts) await restart(cluster, 3)
    const key = Buffer.alloc(4, 1)
    const { store } = cluster.node(3)
    const proofs = vi.spyOn(RepairProofs.prototype, "open")
    vi.spyOn(ProofRound.prototype, "open").mockImplementationOnce(async function (this: ProofRound) {
      const responses = await this.open()
      const tombstone = oldTombstone(cluster, key)
      for (const one of proofs.mock.contexts as RepairProofs[]) one.arrived(tombstone, false)
      await store.apply(tombstone, "hint", null)
      return responses
    })
    expect(await repairRangeOf(cluster, key)).toBe(0)
    await cluster.sleep(6000)
    await restart(cluster, 1)
    expect((await repair(cluster)).mutations).toBe(2)
  },
)

test.each(["quarantined", "removed"])("old rows that are %s after the baseline opened are restored", async (loss) => {
  const cluster = await start()
  const { id } = cluster.table("ks", "t")
  await run(cluster, 1, insert(0, 7, 1), CONSISTENCY.all)
  await cluster.wait(cluster.node(3).store.operations!.compact([id]))
  await restart(cluster, 3)
  const operations = cluster.node(3).store.operations!
  vi.spyOn(operations.baselines, "open").mockImplementationOnce(async (...request) => {
    const baseline = await operations.baselines.open(...request)
    if (loss === "removed") await operations.cleanUp(id, () => [])
    else cluster.simulation.disk(3).corrupt(operations.sstablesWith(id, tokenOf(FIRST_KEY))[0]!, 40)
    return baseline
  })
  if (loss === "quarantined") await expectRefillFirst(cluster)
  else expect((await repair(cluster)).mutations).toBeGreaterThan(ROWS / 2)
})

test("a failed scan is retried in full", async () => {
  const cluster = await start()
  const scans = vi.spyOn(DigestExchange.prototype, "requestDigests").mockResolvedValueOnce([{ kind: "failed" }])
  const { repairs } = cluster.node(1).parts
  const [session] = repairs.sessions({ tables: [cluster.table("ks", "t")], isPrimary: false, range: null })
  await cluster.wait(repairs.run(session!, false, 0, 5n))
  expect(scans.mock.calls.map(([, { hashing }]) => hashing?.writtenFrom)).toEqual([5n, undefined])
})

test("rows with large cells in skipped SSTables are read one at a time", async () => {
  const cluster = await start({ repairPageBytes: 2000 })
  const keys = Array.from({ length: 20 }, (_, index) => 1000 + index)
  await run(cluster, 1, "ALTER TABLE ks.t ADD b text")
  await run(
    cluster,
    1,
    `UPDATE ks.t SET b = '${"b".repeat(2000)}' WHERE k IN (${keys.join()}) AND c = 0`,
    CONSISTENCY.all,
  )
  await repair(cluster)
  await cluster.sleep(6000)
  await missOnThird(cluster, ...keys.map((key) => insert(key, 0, 1)))
  const { reconcile } = NodeCoordinator.prototype
  let [running, most] = [0, 0]
  vi.spyOn(NodeCoordinator.prototype, "reconcile").mockImplementation(function (this: NodeCoordinator, ...read) {
    most = Math.max(most, ++running)
    return reconcile.apply(this, read).finally(() => running--)
  })
  expect(await repair(cluster)).toEqual({ hashed: 40, mutations: 20 })
  expect(most).toBe(1)
})

test.each([false, true])(
  "an old tombstone whose source has lost it is kept, and reaches the others (compacted: %s)",
  async (isCompacted) => {
    const proofs = vi.spyOn(RepairProofs.prototype, "open")
    const cluster = await start()
    const { store } = cluster.node(3)
    const tombstone = oldTombstone(cluster, FIRST_KEY)
    for (const one of proofs.mock.contexts as RepairProofs[]) one.arrived(tombstone, true)
    await cluster.wait(Promise.resolve(store.apply(tombstone, "read_repair", null)))
    if (isCompacted) await cluster.wait(store.operations!.compact([cluster.table("ks", "t").id]))
    // The repair must not skip the range as unwritten.
    for (let key = ROWS; key < ROWS + 30; key++) await run(cluster, 1, insert(key, 0), CONSISTENCY.all)
    expect((await repair(cluster)).mutations).toBe(2)
  },
)

test("without row hashes, a leaf with much old data is split before it is read", async () => {
  const cluster = await start({ repairHashBytes: 1 })
  await missOnThird(cluster, insert(150, 150, 1))
  vi.spyOn(cluster.node(1).parts.repairs, "estimatorFor").mockImplementation(
    (_, writtenFrom) => (range) => (writtenFrom === undefined ? 2 ** 40 * ringFraction([range]) : 0),
  )
  const reconcile = vi.spyOn(NodeCoordinator.prototype, "reconcile")
  expect((await repair(cluster)).mutations).toBe(1)
  const read = reconcile.mock.calls.flatMap(([{ target }]) => (target.kind === "range" ? [target.range] : []))
  expect(read).toHaveLength(1)
  expect(2 ** 40 * ringFraction(read)).toBeLessThan(4 * DEFAULT_SIZES.repairPageBytes)
})
