import { describe, expect, test } from "vitest"
import { CONSISTENCY, type RequestError, WriteFailureError, WriteTimeoutError } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { type AppendFile, DiskError } from "../../runtime/disk.ts"
import { Buffer, type MaybePromise } from "../../runtime/pure.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { type SimulatedProcess, type Simulation, createSimulation } from "../../runtime/simulated/simulation.ts"
import type { Change, ClusterMetadata, Snapshot } from "../cluster/cluster-metadata.ts"
import { decodeHint, encodeSyncMark } from "./hint-file.ts"
import { Hints, type HintsOptions } from "./hints.ts"
import { applyChange, emptyState } from "../cluster/snapshot.ts"
import { buildSnapshot } from "../cluster/state-snapshot.ts"
import { UndeliverableError } from "../requests/failure.ts"
import { TABLE_ID, deleteRow, insert, testSchema } from "../testing.ts"

const DIRECTORY = "hints"

function metadata(): { readonly source: ClusterMetadata; change(change: Change): void } {
  let state = applyChange(emptyState("c"), { kind: "schema", expected: 0, schema: testSchema(3) })
  for (const node of [1, 2, 3]) {
    state = applyChange(state, {
      kind: "node",
      node: {
        node,
        hostId: "",
        state: "normal",
        dataCenter: "",
        rack: "",
        listenAddress: "",
        listenPort: 1,
        nativeAddress: "",
        nativePort: 1,
        releaseVersion: "",
        tokens: [String(node)],
        epoch: 0,
      },
    })
  }
  let snapshot: Snapshot = buildSnapshot(state, [], null)
  return {
    source: { current: () => snapshot } as unknown as ClusterMetadata,
    change(change) {
      state = applyChange(state, change)
      snapshot = buildSnapshot(state, [], snapshot)
    },
  }
}

/**
 * The fixture: node 1's hints and a fake peer. The peer accepts mutations while `isUp` and `takes` are true, and
 * records them in `delivered`.
 */
class Setting {
  readonly simulation: Simulation
  readonly cluster = metadata()
  readonly delivered: string[] = []
  readonly lines: string[] = []
  readonly diskFailures: string[] = []
  isUp = false
  takes = true
  /** The peer rejects a mutation that contains one of these texts, with the given error. */
  readonly refused = new Map<string, RequestError>()
  process: SimulatedProcess
  hints: Hints

  constructor(part: Partial<HintsOptions> = {}) {
    this.simulation = createSimulation(1)
    this.process = this.simulation.start(1)
    this.hints = this.open(part)
  }

  open(part: Partial<HintsOptions> = {}): Hints {
    const { clock, disk } = this.process
    this.hints = new Hints({
      disk,
      directory: DIRECTORY,
      clock,
      metadata: this.cluster.source,
      liveness: { isAlive: () => this.isUp, isAiling: () => false, canStore: () => true },
      log: (line) => this.lines.push(line),
      diskFailed: (error) => this.diskFailures.push(error.message),
      ...part,
    })
    this.hints.start((keyspace, mutation, _madeAt, to, completion) => {
      const given = Buffer.from(mutation)
      clock.after(1, () => {
        if (!this.takes) {
          completion.done(new WriteTimeoutError(CONSISTENCY.one, 0, 1, "SIMPLE"))
          return
        }
        const refusal = [...this.refused].find(([part]) => given.includes(part))
        if (refusal !== undefined) {
          completion.done(refusal[1])
          return
        }
        this.delivered.push(`${keyspace} ${to} ${given.toString("hex")}`)
        completion.done(null)
      })
    })
    return this.hints
  }

  restart(part: Partial<HintsOptions> = {}): void {
    this.simulation.kill(1)
    this.process = this.simulation.start(1)
    this.open(part)
  }

  /** Cuts the power as soon as `stored` reports success, and returns the hints that are delivered after a restart. */
  async deliveredAfterPowerLoss(stored: MaybePromise<boolean>, seed: number): Promise<string[]> {
    let isStored = false
    void Promise.resolve(stored).then((areKept) => {
      isStored = areKept
    })
    await this.simulation.run(() => isStored, { maxMs: 5000 })
    this.process.disk.powerLoss(new SimulatedRandom(seed))
    this.restart()
    this.isUp = true
    await this.pass(2000)
    return this.delivered
  }

  async pass(ms: number): Promise<void> {
    await this.simulation.run(this.simulation.scheduler.nowMicros / 1000 + ms)
  }
  add(mutation: Buffer, node = 2): boolean {
    return this.hints.add(node, mutation, this.cluster.source.current().epoch)
  }
  files(): string[] {
    return this.process.disk.list(DIRECTORY)
  }
}

function text(mutation: Buffer, node = 2): string {
  return `ks ${node} ${mutation.toString("hex")}`
}

describe("hints", () => {
  test("wait for the peer, reach it in order, and leave no file behind", async () => {
    const setting = new Setting()
    const mutations = Array.from({ length: 200 }, (_, index) => insert("k", index, "v", index + 1))
    for (const mutation of mutations) expect(setting.add(mutation)).toBe(true)
    await setting.pass(5000)
    expect(setting.delivered).toEqual([])
    expect(setting.files()).toEqual(["2-00000001.hints"])
    expect(setting.hints.pendingBytes(2)).toBeGreaterThan(0)
    setting.isUp = true
    await setting.pass(5000)
    expect(setting.delivered).toEqual(mutations.map((mutation) => text(mutation)))
    expect([setting.files(), setting.hints.pendingBytes(2)]).toEqual([[], 0])
  })

  test("of several peers are kept apart", async () => {
    const setting = new Setting()
    setting.add(insert("k", 1, "for two", 1), 2)
    setting.add(insert("k", 2, "for three", 1), 3)
    setting.isUp = true
    await setting.pass(2000)
    expect(setting.delivered.toSorted()).toEqual(
      [text(insert("k", 1, "for two", 1), 2), text(insert("k", 2, "for three", 1), 3)].toSorted(),
    )
  })

  test("survive a kill of the process", async () => {
    const setting = new Setting()
    setting.add(insert("k", 1, "v", 1))
    await setting.pass(10)
    setting.restart()
    setting.isUp = true
    await setting.pass(2000)
    expect(setting.delivered).toEqual([text(insert("k", 1, "v", 1))])
  })

  test("survive a power loss once stored, when acknowledgements wait for a sync", async () => {
    for (let seed = 0; seed < 20; seed++) {
      const setting = new Setting({ syncsBeforeAck: true })
      let stored = 0
      for (let round = 1; round <= 3; round++) {
        setting.add(insert("k", round, "v", 1))
        setting.add(insert("k", round, "w", 1), 3)
        void Promise.resolve(setting.hints.store()).then((areKept) => {
          expect(areKept).toBe(true)
          stored++
        })
        expect(stored).toBe(round - 1)
        await setting.pass(100)
        expect(stored).toBe(round)
      }
      setting.process.disk.powerLoss(new SimulatedRandom(seed))
      setting.restart()
      setting.isUp = true
      await setting.pass(2000)
      expect(setting.delivered.length).toBe(6)
    }
  })

  test("are not reported as stored while an overlapping call's sync is still running", async () => {
    for (let seed = 0; seed < 10; seed++) {
      const setting = new Setting({ syncsBeforeAck: true })
      setting.process.disk.syncLatencyMs = [10, 10]
      setting.add(insert("k", 1, "v", 1))
      void setting.hints.store()
      // The first call is still syncing the parent directory, so its sync of the file will cover the second hint too.
      await setting.pass(1)
      setting.add(insert("k", 2, "v", 1))
      expect(await setting.deliveredAfterPowerLoss(setting.hints.store(), seed)).toContain(text(insert("k", 2, "v", 1)))
    }
  })

  test("are not reported as stored while their file, sealed during the sync, is still syncing", async () => {
    const large = insert("k", 0, "v".repeat(1000), 1)
    for (let seed = 0; seed < 10; seed++) {
      const setting = new Setting({ syncsBeforeAck: true, sizes: { ...DEFAULT_SIZES, hintFileBytes: 1000 } })
      void setting.hints.store()
      await setting.pass(100)
      setting.process.disk.syncLatencyMs = [10, 10]
      setting.add(large)
      setting.hints.writeOut()
      setting.add(insert("k", 1, "v", 1))
      const stored = setting.hints.store()
      await setting.pass(1)
      setting.process.disk.syncLatencyMs = [1000, 1000]
      setting.add(large)
      setting.hints.writeOut()
      setting.process.disk.syncLatencyMs = [10, 10]
      expect(await setting.deliveredAfterPowerLoss(stored, seed)).toContain(text(insert("k", 1, "v", 1)))
    }
  })

  test("are not reported as stored when the disk fails", async () => {
    for (const syncsBeforeAck of [false, true]) {
      const setting = new Setting({ syncsBeforeAck })
      for (const kind of syncsBeforeAck ? (["write", "sync", "syncDirectory"] as const) : (["write"] as const)) {
        setting.process.disk.failNext(kind, "EIO")
        setting.add(insert("k", 1, kind, 1))
        let areKept: boolean | null = null
        const stored = setting.hints.store()
        void Promise.resolve(stored).then((kept) => {
          areKept = kept
        })
        await setting.pass(100)
        expect(areKept, kind).toBe(false)
      }
      setting.add(insert("k", 1, "good", 1))
      const stored = setting.hints.store()
      await setting.pass(100)
      expect(await stored).toBe(true)
    }
  })

  test("are retried when delivery times out", async () => {
    const setting = new Setting()
    setting.add(insert("k", 1, "v", 1))
    setting.isUp = true
    setting.takes = false
    await setting.pass(5000)
    expect(setting.files()).toHaveLength(1)
    setting.takes = true
    await setting.pass(2000)
    expect([setting.delivered.length, setting.files().length]).toEqual([1, 0])
  })

  test("that the peer rejects permanently are quarantined, counted and logged; the others are delivered", async () => {
    const setting = new Setting()
    setting.refused.set("poison", new UndeliverableError(CONSISTENCY.one, 0, 1, [], "SIMPLE"))
    for (let index = 0; index < 200; index++) setting.add(insert("k", index, index === 3 ? "poison" : "good", 1))
    setting.isUp = true
    await setting.pass(2000)
    expect(setting.delivered).toHaveLength(199)
    expect(setting.files()).toEqual(["2.refused"])
    expect(setting.hints.refused()).toEqual([{ node: 2, count: 1 }])
    expect(setting.lines).toEqual(["node 2 permanently rejected a hint; it is stored in hints/2.refused"])
    const aside = contents(setting, "hints/2.refused")
    expect(decodeHint(aside, 24)?.mutation).toEqual(insert("k", 3, "poison", 1))
    // A restart must not deliver the quarantined file.
    setting.restart()
    await setting.pass(2000)
    expect([setting.delivered.length, setting.hints.pendingBytes(2)]).toEqual([199, 0])
  })

  test("that the peer rejects temporarily are retried, and do not block other hints", async () => {
    const setting = new Setting({ maxWindowMs: 60_000 })
    setting.refused.set("later", new WriteFailureError(CONSISTENCY.one, 0, 1, [], "SIMPLE"))
    for (let index = 0; index < 200; index++) setting.add(insert("k", index, index % 100 === 3 ? "later" : "good", 1))
    setting.isUp = true
    await setting.pass(2000)
    expect(setting.delivered).toHaveLength(198)
    // The peer is up, so the hint window must not close, however old the rejected hints are.
    await setting.pass(200_000)
    expect(setting.add(insert("k", 1000, "new", 1))).toBe(true)
    await setting.pass(70_000)
    expect(setting.delivered).toHaveLength(199)
    setting.refused.clear()
    await setting.pass(70_000)
    expect([setting.delivered.length, setting.files()]).toEqual([201, []])
  })

  test("written after a partial write to a full disk are intact", async () => {
    const setting = new Setting()
    setting.add(insert("k", 1, "v", 1))
    await setting.pass(10)
    setting.process.disk.capacityBytes = contents(setting, `${DIRECTORY}/2-00000001.hints`).length + 50
    setting.add(insert("k", 2, "lost", 1))
    await setting.pass(10)
    setting.process.disk.capacityBytes = null
    setting.add(insert("k", 3, "v", 1))
    setting.isUp = true
    await setting.pass(2000)
    expect(setting.delivered).toEqual([text(insert("k", 1, "v", 1)), text(insert("k", 3, "v", 1))])
    expect([setting.lines.length, setting.files()]).toEqual([1, []])
  })

  test("lost to a disk that stays full are logged once, and leave no files or open handles", async () => {
    // Free space for nothing, for part of the header, for the header, and for the header plus part of the hint.
    for (const room of [0, 10, 24, 50]) {
      const setting = new Setting()
      const { disk } = setting.process
      const open = new Set<AppendFile>()
      const appendFile = disk.appendFile.bind(disk)
      disk.appendFile = (path) => {
        const file = appendFile(path)
        const close = file.close.bind(file)
        open.add(file)
        file.close = () => {
          open.delete(file)
          close()
        }
        return file
      }
      disk.capacityBytes = disk.usedBytes + room
      for (let index = 0; index < 20; index++) {
        setting.add(insert("k", index, "lost", 1))
        await setting.pass(10)
      }
      expect([room, setting.files(), open.size, setting.hints.pendingBytes(2)]).toEqual([room, [], 0, 0])
      expect([setting.lines.length, setting.diskFailures.length]).toEqual([1, 1])
      disk.capacityBytes = null
      setting.add(insert("k", 100, "v", 1))
      setting.isUp = true
      await setting.pass(2000)
      expect([setting.delivered, setting.files(), open.size]).toEqual([[text(insert("k", 100, "v", 1))], [], 0])
    }
  })

  test("survive any single failed disk operation: delivery continues, and every lost hint is logged", async () => {
    const run = async (refusedAt: number): Promise<{ operations: number; setting: Setting }> => {
      const setting = new Setting()
      const { disk } = setting.process
      setting.refused.set("later", new WriteFailureError(CONSISTENCY.one, 0, 1, [], "SIMPLE"))
      let operations = 0
      disk.onOperation = ({ path, kind }) => {
        if (++operations === refusedAt) throw new DiskError("EIO", path, kind)
      }
      for (let index = 0; index < 6; index++) {
        setting.add(insert("k", index, index === 1 ? "later" : "good", 1))
        await setting.pass(300)
        if (index === 2) setting.isUp = true
      }
      setting.refused.clear()
      await setting.pass(130_000)
      return { operations, setting }
    }
    const { operations } = await run(0)
    expect(operations).toBeGreaterThan(20)
    for (let refusedAt = 1; refusedAt <= operations; refusedAt++) {
      const { setting } = await run(refusedAt)
      const lost = setting.lines.filter((line) => line.includes("are lost")).length
      const reached = new Set(setting.delivered).size
      expect(reached + lost, `operation ${refusedAt}: ${setting.diskFailures.join()}`).toBeGreaterThanOrEqual(6)
      expect(setting.hints.pendingBytes(2), `operation ${refusedAt}`).toBe(0)
    }
  })

  test("added while older ones are being delivered are delivered too", async () => {
    const setting = new Setting()
    setting.isUp = true
    for (let index = 0; index < 100; index++) {
      setting.add(insert("k", index, "v", 1))
      await setting.pass(30)
    }
    await setting.pass(5000)
    expect(setting.delivered).toHaveLength(100)
  })

  test("are refused over the size bound and after the window", async () => {
    const small = new Setting({ maxBytesPerPeer: 300 })
    expect([small.add(insert("k", 1, "v", 1)), small.add(insert("k", 2, "v".repeat(300), 1))]).toEqual([true, false])
    const setting = new Setting({ maxWindowMs: 60_000 })
    expect(setting.add(insert("k", 1, "v", 1))).toBe(true)
    await setting.pass(61_000)
    expect(setting.add(insert("k", 2, "v", 1))).toBe(false)
    expect(setting.add(insert("k", 2, "v", 1), 3)).toBe(true)
  })

  test("written before their table was truncated are discarded; later ones are not", async () => {
    const setting = new Setting()
    setting.add(insert("k", 1, "before", 1))
    await setting.pass(10)
    setting.cluster.change({ kind: "truncate", table: TABLE_ID })
    setting.add(insert("k", 2, "after", 2))
    setting.isUp = true
    await setting.pass(2000)
    expect(setting.delivered).toEqual([text(insert("k", 2, "after", 2))])
    expect(setting.files()).toEqual([])
  })

  test("of a dropped table are discarded", async () => {
    const setting = new Setting()
    setting.add(insert("k", 1, "v", 1))
    setting.cluster.change({ kind: "schema", expected: 1, schema: { keyspaces: [], nextTableId: TABLE_ID + 1 } })
    setting.isUp = true
    await setting.pass(2000)
    expect([setting.delivered, setting.files()]).toEqual([[], []])
  })

  test("older than gc_grace_seconds are discarded, because a tombstone that shadows them may be purged", async () => {
    const setting = new Setting()
    setting.cluster.change({ kind: "schema", expected: 1, schema: testSchema(3, { gcGraceSeconds: 60 }) })
    setting.add(deleteRow("k", 1, 1, 1))
    await setting.pass(61_000)
    setting.isUp = true
    await setting.pass(2000)
    expect([setting.delivered, setting.files()]).toEqual([[], []])
  })

  test("for a node that left the cluster are still delivered", async () => {
    const setting = new Setting()
    setting.add(insert("k", 1, "v", 1))
    await setting.pass(10)
    setting.cluster.change({ kind: "remove", node: 2 })
    await setting.pass(2000)
    expect([setting.delivered.length, setting.files()]).toEqual([1, []])
  })

  test("a torn tail ends a file; a corrupt file is reported and quarantined", async () => {
    const setting = new Setting()
    setting.add(insert("k", 1, "first", 1))
    setting.add(insert("k", 2, "second", 1))
    await setting.pass(10)
    const path = `${DIRECTORY}/2-00000001.hints`
    const whole = contents(setting, path)
    setting.simulation.kill(1)
    setting.process = setting.simulation.start(1)
    setting.process.disk.appendFile(path, { truncateTo: whole.length - 3 }).close()
    setting.open()
    setting.isUp = true
    await setting.pass(2000)
    expect([setting.delivered, setting.files(), setting.lines]).toEqual([[text(insert("k", 1, "first", 1))], [], []])

    const file = setting.process.disk.appendFile(path)
    whole[whole.length - 1] = (whole[whole.length - 1] as number) ^ 1
    file.write(Buffer.concat([whole, encodeSyncMark(whole.length, whole.length)]))
    file.close()
    setting.restart()
    await setting.pass(2000)
    expect(setting.delivered).toHaveLength(2)
    expect(setting.files()).toEqual(["2-00000001.hints.damaged"])
    expect(setting.lines[0]).toContain(path)
  })

  test("that a power loss has torn are not reported as damage, and the synced ones are delivered", async () => {
    for (let seed = 0; seed < 60; seed++) {
      const setting = new Setting({ syncsBeforeAck: true })
      const synced = seed % 2 === 0 ? [] : [insert("k", 0, "synced", 1)]
      for (const mutation of synced) setting.add(mutation)
      void setting.hints.store()
      await setting.pass(100)
      for (let c = 1; c <= 40; c++) setting.add(insert("k", c, "x".repeat(500), 1))
      setting.hints.writeOut()
      const delivered = await setting.deliveredAfterPowerLoss(true, seed)
      expect(delivered.slice(0, synced.length)).toEqual(synced.map((mutation) => text(mutation)))
      expect([seed, setting.lines, setting.files()]).toEqual([seed, [], []])
    }
  })

  test.each([0, 8, 24, 25, 60])("that were synced are reported if byte %i of their file is damaged", async (offset) => {
    const setting = new Setting({ syncsBeforeAck: true })
    setting.add(insert("k", 1, "synced", 1))
    void setting.hints.store()
    await setting.pass(100)
    setting.process.disk.corrupt(`${DIRECTORY}/2-00000001.hints`, offset)
    setting.restart()
    setting.isUp = true
    await setting.pass(2000)
    expect(setting.delivered).toEqual([])
    expect([setting.lines, setting.files()]).toEqual([
      [expect.stringContaining("is damaged")],
      ["2-00000001.hints.damaged"],
    ])
  })

  test.each([1, 2, 3, 4, 5, 6])("of a killed process are synced by the next start (seed %i)", async (seed) => {
    const setting = new Setting()
    const mutation = insert("k", 1, "v", 1)
    setting.add(mutation)
    await setting.pass(10)
    setting.restart()
    const synced = setting.hints.syncInherited().then(() => true)
    expect(await setting.deliveredAfterPowerLoss(synced, seed)).toEqual([text(mutation)])
  })

  test("that a start has synced are reported if they are damaged later", async () => {
    const setting = new Setting()
    for (const row of [1, 2]) setting.add(insert("k", row, "v", 1))
    await setting.pass(10)
    setting.restart()
    void setting.hints.syncInherited()
    await setting.pass(100)
    setting.process.disk.corrupt(`${DIRECTORY}/2-00000001.hints`, 50)
    setting.isUp = true
    await setting.pass(2000)
    expect(setting.lines).toEqual([expect.stringContaining("is damaged")])
  })

  test.each([1, 2, 3])("that are stored after a failed sync survive a power loss (seed %i)", async (seed) => {
    const setting = new Setting({ syncsBeforeAck: true })
    setting.add(insert("k", 1, "x".repeat(2000), 1))
    setting.process.disk.failNext("sync", "EIO")
    const refused = setting.hints.store()
    await setting.pass(100)
    expect(await refused).toBe(false)
    const mutation = insert("k", 2, "v", 1)
    setting.add(mutation)
    expect(await setting.deliveredAfterPowerLoss(setting.hints.store(), seed)).toContain(text(mutation))
  })

  test.each(["times out", "is rejected"])("before the damage in a file are retried if delivery %s", async (failure) => {
    const setting = new Setting()
    setting.add(insert("k", 1, "intact", 1))
    setting.add(insert("k", 2, "damaged", 1))
    await setting.pass(10)
    const path = `${DIRECTORY}/2-00000001.hints`
    setting.process.disk.corrupt(path, contents(setting, path).length - 1)
    if (failure === "times out") setting.takes = false
    else setting.refused.set("intact", new WriteFailureError(CONSISTENCY.one, 0, 1, [], "SIMPLE"))
    setting.isUp = true
    await setting.pass(2000)
    setting.takes = true
    setting.refused.clear()
    await setting.pass(10_000)
    expect(setting.delivered).toEqual([text(insert("k", 1, "intact", 1))])
    expect(setting.files()).toEqual(["2-00000001.hints.damaged"])
  })
})

function contents(setting: Setting, path: string): Buffer {
  const file = setting.process.disk.readFile(path)
  const bytes = Buffer.alloc(file.size)
  file.readNow(bytes, 0)
  file.close()
  return bytes
}
