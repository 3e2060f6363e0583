import { expect, test } from "vitest"
import { IncompleteError } from "../../data/store/damage.ts"
import { WHOLE_RING } from "../../data/ring/range-set.ts"
import { MAX_TOKEN, tokenOf } from "../../data/ring/token.ts"
import type { Store } from "../store.ts"
import { LOG, Machine, TABLE, chunkStarts, logs, values } from "../testing-machine.ts"
import { simplePut } from "../testing.ts"
import { crc32 } from "../../runtime/pure.ts"

const PATH = "data/tables/1000/00000001.sst"
const KEYS = Array.from({ length: 120 }, (_, index) => `key ${index}`)
/** Some partitions span several blocks. */
const rowsIn = (key: string): number => (key.endsWith("7") ? 12 : 1)

async function filled(): Promise<{ machine: Machine; store: Store }> {
  const machine = new Machine()
  const store = await machine.open({ maxBlockBytes: 128 })
  for (const key of KEYS)
    for (let row = 0; row < rowsIn(key); row++) void store.apply(simplePut(key, row, 1, key.repeat(8)), "client", null)
  await machine.settle(store.flush())
  return { machine, store }
}

/** Returns the keys whose reads are refused, and expects all rows of the others. */
function refused(store: Store, keys = KEYS): string[] {
  return keys.filter((key) => {
    try {
      expect(values(store, key), key).toHaveLength(rowsIn(key))
      return false
    } catch (error) {
      if (error instanceof IncompleteError) return true
      throw error
    }
  })
}

test("a flip anywhere in a file marks every key that it loses, durably, and in a data block only a few", async () => {
  const counts = []
  for (let step = 0; step <= 40; step++) {
    const { machine, store } = await filled()
    machine.disk.corrupt(PATH, 8 + Math.floor((1 - (step / 40) ** 2) * (machine.disk.contents(PATH).length - 9)))
    await machine.settle(store.operations.verify([TABLE.id]))
    const lost = refused(store)
    machine.losePower()
    expect(refused(await machine.open())).toEqual(lost)
    counts.push(lost.length)
  }
  expect(counts.slice(25).filter((count) => count === 0 || count > 4)).toEqual([])
  expect(counts).toContain(KEYS.length)
})

test("a checksum that fails only once marks nothing", async () => {
  const { machine, store } = await filled()
  machine.disk.corrupt(PATH, 30)
  expect(() => refused(store)).toThrow("CRC")
  machine.disk.corrupt(PATH, 30)
  await machine.pass(1000)
  expect(refused(store)).toEqual([])
})

test("a file that returns lacks the ranges of the cleanup that it missed", async () => {
  const { machine } = await filled()
  machine.kill()
  machine.disk.rename(PATH, "elsewhere")
  const store = await machine.open()
  await machine.settle(store.operations.cleanUp(TABLE.id, () => [{ start: { high: 0, low: 0 }, end: MAX_TOKEN }]))
  machine.disk.rename("elsewhere", PATH)
  await machine.settle(store.damage.recheck(TABLE.id))
  await machine.settle(store.damage.clear(TABLE.id, WHOLE_RING, "restored"))
  expect(KEYS.filter((key) => values(store, key).length > 0)).toEqual(
    KEYS.filter((key) => tokenOf(Buffer.from(key)).high >= 0),
  )
  expect(machine.disk.exists(PATH)).toBe(false)
})

test("TRUNCATE ends the marks, and removes the quarantined files", async () => {
  const { machine, store } = await filled()
  machine.disk.corrupt(PATH, 30)
  await machine.settle(store.operations.verify([TABLE.id]))
  expect(store.damage.tables.size).toBe(1)
  await machine.settle(store.truncate(TABLE.id))
  expect([store.damage.tables.size, machine.disk.list("data/tables/1000")]).toEqual([0, []])
})

test.for([0, -1])("the missing commit log segment at %i is marked once", async (index) => {
  const machine = new Machine()
  for (const key of ["a", "b"]) {
    const store = await machine.open()
    void store.apply(simplePut(key, 1, 1, "v"), "client", null)
    await machine.settle(store.close())
    machine.kill()
  }
  machine.disk.remove(`${LOG}/${logs(machine).at(index)}`)
  const { damage } = await machine.open()
  expect(damage.marksOf(TABLE.id)).toEqual([{ cause: "log", ranges: WHOLE_RING }])
  await machine.settle(damage.clear(TABLE.id, WHOLE_RING))
  machine.kill()
  expect((await machine.open()).damage.tables.size).toBe(0)
})

test("a start without the manifest is refused, and removes no file", async () => {
  const { machine } = await filled()
  machine.kill()
  machine.disk.remove("data/manifest")
  await expect(machine.open()).rejects.toThrow("data/manifest is missing")
  expect(machine.disk.exists(PATH)).toBe(true)
})

test("a damaged file is marked, but not copied, while the copy would fill the disk", async () => {
  const { machine, store } = await filled()
  machine.disk.corrupt(PATH, 30)
  machine.disk.capacityBytes = machine.disk.usedBytes + 2000
  await expect(machine.settle(store.operations.verify([TABLE.id]))).rejects.toThrow("copy the readable part")
  expect(store.damage.tables.size).toBe(1)
  machine.disk.capacityBytes = null
  await machine.settle(store.damage.settle(TABLE.id))
  expect(refused(store).length).toBeLessThan(5)
})

const copyOf = ({ disk }: Machine, path: string): Buffer => Buffer.from(disk.contents(path))

/** Writes two chunks that are synced one after the other. */
async function logged(hostId = "h", afterMs = 0): Promise<{ machine: Machine; store: Store }> {
  const machine = new Machine()
  await machine.pass(afterMs)
  const store = await machine.open({ commitlogSync: "batch" }, {}, { hostId, clusterName: "c" })
  for (const row of [1, 2])
    await machine.settle(Promise.resolve(store.apply(simplePut("k", row, 1, "v"), "client", null)))
  return { machine, store }
}

test.for(["flush", "compaction", "mark"])(
  "a manifest from before a %s marks all, and costs no file",
  async (change) => {
    const { machine, store } = await logged()
    await machine.settle(store.flush())
    const older = copyOf(machine, "data/manifest")
    if (change === "mark") store.damage.mark(TABLE.id, "gained", WHOLE_RING)
    else void store.apply(simplePut("k", 3, 1, "v"), "client", null)
    await machine.settle(Promise.all([store.flush(), store.damage.settle(TABLE.id)]))
    if (change === "compaction") await machine.settle(store.compact(TABLE.id))
    machine.write(`${PATH}.bak`, older)
    machine.write("data/manifest", older)
    const files = machine.disk.list("data/tables/1000")
    for (let starts = 0; starts < 2; starts++) {
      machine.kill()
      expect((await machine.open()).damage.marksOf(TABLE.id)).toContainEqual({
        cause: "file",
        ranges: WHOLE_RING,
        isOlder: true,
      })
      expect(machine.disk.list("data/tables/1000")).toEqual(files)
    }
    machine.kill()
    const again = await machine.open()
    await machine.settle(again.damage.recheck(TABLE.id))
    expect(() => values(again)).toThrow(IncompleteError)
    await machine.settle(again.damage.clear(TABLE.id, WHOLE_RING))
    expect(values(again)).toHaveLength(change === "mark" ? 2 : 3)
  },
)

test("a changed log or a peer's manifest is refused after a clean stop, until the file is back", async () => {
  const [{ machine, store }, peer, later] = [await logged(), await logged("peer"), await logged("h", 5000)]
  await machine.settle(store.close())
  const segment = `${LOG}/${logs(machine)[0]}`
  const lastChunk = chunkStarts(copyOf(machine, segment), 1)[1]!
  for (const [path, bytes] of [
    ["data/manifest", copyOf(peer.machine, "data/manifest")],
    [segment, copyOf(peer.machine, segment)],
    [segment, copyOf(later.machine, segment)],
    [segment, copyOf(machine, segment).subarray(0, lastChunk)],
    [segment, copyOf(machine, segment).fill(0)],
    [segment, copyOf(machine, segment).fill(9, lastChunk + 40, lastChunk + 41)],
  ] as const) {
    const right = copyOf(machine, path)
    machine.kill()
    machine.write(path, bytes)
    await expect(machine.open()).rejects.toThrow(path)
    machine.write(path, right)
  }
  machine.kill()
  expect(values(await machine.open())).toHaveLength(2)
  machine.kill()
  machine.write(segment, copyOf(machine, segment).subarray(0, lastChunk))
  const { damage } = await machine.open({ commitFailurePolicy: "ignore" })
  expect(damage.marksOf(TABLE.id)).toEqual([{ cause: "log", ranges: WHOLE_RING }])
})

test("a drained store refuses writes, needs no log, and replays none of a peer", async () => {
  const { machine, store } = await logged()
  await machine.settle(store.drain())
  expect(() => store.apply(simplePut("k", 3, 1, "v"), "hint", null)).toThrow("being closed")
  machine.kill()
  const segment = `${LOG}/${logs(machine)[0]}`
  machine.write(segment, copyOf((await logged("peer")).machine, segment))
  await expect(machine.open()).rejects.toThrow("that this node wrote")
  machine.kill()
  machine.disk.remove(segment)
  expect(values(await machine.open())).toHaveLength(2)
})

test("a store closes while a mark waits for a queued flush", async () => {
  const { machine, store } = await logged()
  const flushes = [store.flush()]
  void store.apply(simplePut("k", 3, 1, "v"), "client", null)
  store.damage.mark(TABLE.id, "gained", WHOLE_RING)
  await machine.simulation.run(() => machine.disk.contents("data/manifest").includes("identity"))
  const [closed] = await machine.settle(Promise.allSettled([store.close(), ...flushes]))
  expect(closed.status).toBe("fulfilled")
})

test("a manifest that is restored over the directory with its witness marks nothing", async () => {
  const { machine, store } = await logged()
  await machine.settle(store.flush())
  const records = machine.disk.list("data/tables/segments").map((name) => `data/tables/segments/${name}`)
  const copies = ["data/manifest", ...records].map((path) => [path, copyOf(machine, path)] as const)
  void store.apply(simplePut("k", 3, 1, "v"), "client", null)
  await machine.settle(store.flush())
  machine.kill()
  for (const [path, bytes] of copies) machine.write(path, bytes)
  expect((await machine.open()).damage.tables.size).toBe(0)
})

test.for([false, true])("a manifest of 0.5.0 is stale only beside newer SSTables: %s", async (hasNewer) => {
  const { machine, store } = await logged()
  const older = copyOf(machine, "data/manifest")
  older.write("unused", older.indexOf("origin"))
  older.writeUInt32BE(crc32(older.subarray(16)), 12)
  await machine.settle(store.flush())
  machine.kill()
  machine.write("data/manifest", older)
  if (!hasNewer) machine.disk.remove(PATH)
  expect((await machine.open()).damage.tables.has(TABLE.id)).toBe(hasNewer)
})

test("a drain waits for the sync of the segment records, and a hold that ends later frees the log", async () => {
  const { machine, store } = await logged()
  const hold = store.hold(store.lastPosition())
  machine.disk.failNext("syncDirectory", "EIO", "segments")
  await expect(machine.settle(store.drain())).rejects.toThrow("EIO")
  await machine.settle(store.drain())
  hold.release()
  expect(machine.disk.list("data/tables/segments")).toEqual(["witness"])
})
