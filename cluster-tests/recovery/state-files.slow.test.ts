// Flips, shortens and removes every declared state file, checks the declared answer, and follows each remedy.
import { describe, expect, test } from "vitest"
import { ALL_BUCKETS } from "../../coordinator/cluster/ring-buckets.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { CorruptionError } from "../../data/support/bytes.ts"
import { putSupersededAside } from "../../node/members/self-replacement.ts"
import { companionOf } from "../../node/support/state-companions.ts"
import { encodeStateFile, readStateFile, writeStateFile } from "../../node/support/state-file.ts"
import {
  type NameWith,
  STATE_FILES,
  STATE_FILE_NAMES,
  type StateFileName,
  hasAnswer,
} from "../../node/support/state-files.ts"
import type { SimulatedDisk } from "../../runtime/simulated/simulated-disk.ts"
import type { ClusterOptions } from "../../simulation/cluster/cluster.ts"
import { type OperatedCluster, startOperated } from "../simulated/disk-copies.ts"
import { rowsOf, run, untilMembers } from "../simulated/members.ts"

type Harm = (disk: SimulatedDisk, path: string) => void

const flip: Harm = (disk, path) => disk.corrupt(path, disk.contents(path).length - 1)
const shorten: Harm = (disk, path) => put(disk, path, disk.contents(path).subarray(0, -1))
const remove: Harm = (disk, path) => disk.remove(path)
const HARMS = [flip, shorten, remove]
const { one, all } = CONSISTENCY

function put(disk: SimulatedDisk, path: string, bytes: Buffer): void {
  const copy = Buffer.from(bytes)
  if (disk.exists(path)) disk.remove(path)
  const file = disk.appendFile(path)
  file.write(copy)
  file.close()
}

/** The files of node 1 are the ones that are harmed. */
async function withRow(options: Partial<ClusterOptions>): Promise<OperatedCluster & { disk: SimulatedDisk }> {
  const operated = await startOperated(options)
  await run(operated.cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", one)
  await operated.cluster.sleep(6000)
  return { ...operated, disk: operated.cluster.simulation.disk(1) }
}

/** Kills the node and harms its file, which is first created if the node has had no use for it. */
async function lose({ cluster, log }: OperatedCluster, name: StateFileName, harm: Harm): Promise<void> {
  cluster.kill(1)
  const disk = cluster.simulation.disk(1)
  if (!disk.exists(`node1/${name}`)) await cluster.wait(writeStateFile(disk, "node1", name, null))
  harm(disk, `node1/${name}`)
  log.length = 0
}

async function refusal({ cluster, start }: OperatedCluster): Promise<string> {
  const error: unknown = await cluster.wait(start(1)).catch((thrown: unknown) => thrown)
  expect(error).toBeInstanceOf(CorruptionError)
  return (error as CorruptionError).message
}

test.for(STATE_FILE_NAMES)("a single node keeps its rows when %s is flipped, shortened or removed", async (name) => {
  const operated = await withRow({ nodes: 1 })
  const { cluster, disk, log, start } = operated
  const path = `node1/${name}` as const
  for (const harm of HARMS) {
    await lose(operated, name, harm)
    const isRemovable = hasAnswer(name, "repeat") || name === "duplicate" || name === "superseded"
    const isNoticed = harm !== remove || !isRemovable
    if (hasAnswer(name, "repeat")) expect(readStateFile(disk, path)).toBeNull()
    else if (isNoticed) expect(() => readStateFile(disk, path)).toThrow(CorruptionError)
    if (hasAnswer(name, "stop") && isNoticed) {
      const message = await refusal(operated)
      expect(await refusal(operated)).toBe(message)
      expect(message).toContain(isRemovable ? "delete the file" : `Replace the file with its spare copy, ${path}.spare`)
      if (isRemovable) disk.remove(path)
      else put(disk, path, disk.contents(`${path}.spare`))
    }
    for (let starts = 0; starts < 2; starts++) await cluster.wait(start(1))
    const warnings = hasAnswer(name, "stop") || !isNoticed ? [] : [expect.stringContaining(STATE_FILES[name].effect)]
    expect(log).toEqual(warnings)
    expect(await rowsOf(cluster, 1, "t", one)).toEqual(["1 1"])
  }
})

describe("the worst is still assumed after another restart", () => {
  const createView = async ({ cluster }: OperatedCluster, name: string, select: string): Promise<void> => {
    await run(cluster, 1, `CREATE MATERIALIZED VIEW ks.${name} AS SELECT ${select}`)
    await cluster.wait(cluster.client(1).query(`WAIT FOR VIEW ks.${name}`))
  }
  /** Node 3 stays down, so that the work cannot finish before the second start. */
  const restartWithout = async (operated: OperatedCluster, name: StateFileName): Promise<void> => {
    const { cluster, start } = operated
    cluster.kill(3)
    await lose(operated, name, flip)
    await cluster.wait(start(1))
    cluster.powerLoss(1)
    await cluster.wait(start(1))
  }
  const recount = async (operated: OperatedCluster, name: StateFileName): Promise<void> => {
    const { cluster, start } = operated
    await run(cluster, 1, "ALTER KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    await untilMembers(cluster, 3)
    for (let k = 0; k < 12; k++) await run(cluster, 1, `UPDATE ks.t SET pad = '${"x".repeat(70_000)}' WHERE k = ${k}`)
    // A node with omitted rows of its own would exchange counts in any case.
    if (name === "omitted-rows") await cluster.wait(cluster.node(1).store.truncate(cluster.table("ks", "t").id))
    await createView(operated, "by_pad", "* FROM ks.t PRIMARY KEY (pad, k)")
    await restartWithout(operated, name)
    await cluster.wait(start(3))
    await cluster.sleep(5000)
    const { length } = await run(cluster, 1, "SELECT k FROM ks.t")
    for (const { parts } of cluster.running) expect(parts.omittedRows.of(cluster.table("ks", "by_pad"))).toBe(length)
  }
  const CHECKS: Record<NameWith<"assume">, typeof recount> = {
    "omitted-buckets": recount,
    "omitted-rows": recount,
    async clock(operated, name) {
      const { cluster } = operated
      await restartWithout(operated, name)
      const year = (): number => new Date(cluster.node(1).parts.purging.trustedSeconds() * 1000).getUTCFullYear()
      expect(year()).toBe(1970)
      await cluster.wait(cluster.node(1).parts.purging.clockJumps.confirm())
      expect(year()).toBeGreaterThan(2000)
    },
    async dirty(operated, name) {
      const { cluster, start } = operated
      await createView(operated, "by_v", "* FROM ks.t PRIMARY KEY (v, k)")
      const { id } = cluster.table("ks", "by_v")
      for (const { store } of cluster.running) await cluster.wait(store.truncate(id))
      await restartWithout(operated, name)
      const { dirty } = cluster.node(1).parts.views
      expect(dirty.of(id).dirty).toBe(ALL_BUCKETS)
      expect(dirty.mayBeUnmet(id, 0, CONSISTENCY.quorum)).toBe(true)
      await cluster.wait(start(3))
      await cluster.simulation.run(() => dirty.views.length === 0, { maxMs: 120_000 })
      expect(await rowsOf(cluster, 1, "by_v")).toEqual(["1 1"])
    },
    async "stage-claims"(operated, name) {
      const { cluster, start } = operated
      await createView(operated, "totals", "v, sum(k)::int AS total FROM ks.t GROUP BY v")
      await createView(operated, "stored", "v, total FROM ks.totals PRIMARY KEY (v, total)")
      const result = cluster.table("ks", "stored").view!.baseTable
      const highest = (): number => cluster.node(1).parts.stages.of(result)!.claims.of(result).highest
      const before = highest()
      await restartWithout(operated, name)
      expect(highest()).toBeGreaterThan(before)
      await cluster.wait(start(3))
      await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (2, 1)")
      await cluster.sleep(3000)
      expect(await run(cluster, 1, "SELECT v, total FROM ks.stored")).toEqual(["1 3"])
    },
  }

  test.for(Object.keys(CHECKS) as NameWith<"assume">[])("%s", async (name) =>
    CHECKS[name](await withRow({ configure: () => ({ hasViewExtensions: true }) }), name),
  )
})

test.for(STATE_FILE_NAMES.filter((name) => hasAnswer(name, "stop") && companionOf(name) !== null))(
  "the remedy for %s works if its spare is damaged too",
  async (name) => {
    const operated = await withRow({ configure: () => ({ dialect: "cassandra-6" }) })
    const { cluster, disk, start } = operated
    const { broadcastAddress } = cluster.node(1).parts.config
    const seeds = [cluster.node(2).parts.config.broadcastAddress]
    await lose(operated, name, flip)
    flip(disk, `node1/${name}.spare`)
    const message = await refusal(operated)
    expect(message).not.toContain(".spare")
    if (message.includes("on an empty directory with --replace")) {
      disk.removeTree("node1")
      await cluster.sleep(10_000)
      await cluster.wait(start(1, { replace: broadcastAddress, begin: false, seeds }))
    } else {
      expect(message).toContain("delete the file and any spare copy")
      for (const file of [name, `${name}.spare`]) disk.remove(`node1/${file}`)
      await cluster.wait(start(1, message.includes("--on-stale-data keep") ? { onStaleData: "keep" } : {}))
    }
    await untilMembers(cluster, 3)
    await cluster.wait(start(1))
    expect(await rowsOf(cluster, 1, "t", all)).toEqual(["1 1"])
  },
)

test("the remedy for superseded finishes a replacement that has moved the files aside", async () => {
  const operated = await withRow({})
  const { cluster, disk, start } = operated
  const { config, identity, log } = cluster.node(1).parts
  const seeds = [cluster.node(2).parts.config.broadcastAddress]
  cluster.kill(1)
  await cluster.wait(writeStateFile(disk, "node1", "superseded", { hostId: identity.hostId, seeds }))
  await cluster.wait(putSupersededAside(disk, config, log))
  await lose(operated, "superseded", flip)
  expect(await refusal(operated)).toContain("--replace and its address")
  disk.remove("node1/superseded")
  await cluster.sleep(10_000)
  await cluster.wait(start(1, { replace: config.broadcastAddress, begin: false, seeds }))
  await untilMembers(cluster, 3)
  expect(await rowsOf(cluster, 1, "t", one)).toEqual(["1 1"])
})

test("a start renews the companions that an earlier release has left out or left behind", async () => {
  const { cluster, disk, start } = await withRow({ nodes: 1 })
  cluster.kill(1)
  disk.remove("node1/clock.expected")
  put(disk, "node1/metadata.spare", encodeStateFile("outdated"))
  await cluster.wait(start(1))
  expect(disk.exists("node1/clock.expected")).toBe(true)
  expect(disk.contents("node1/metadata.spare")).toEqual(disk.contents("node1/metadata"))
})

test.for(["copied", "clock", "age"] as const)("a newer version of %s is refused, and stays as it is", async (name) => {
  const { cluster, disk, start } = await withRow({ nodes: 1 })
  const newer = encodeStateFile({})
  newer.writeUInt16BE(2, 4)
  cluster.kill(1)
  put(disk, `node1/${name}`, newer)
  await expect(cluster.wait(start(1))).rejects.toThrow(`node1/${name} was written by a newer release`)
  expect(disk.contents(`node1/${name}`)).toEqual(newer)
})

test("a grace that is raised while the clock is not trusted still marks what may have been purged", async () => {
  const operated = await withRow({ nodes: 1 })
  const { cluster, start } = operated
  await run(cluster, 1, "ALTER TABLE ks.t WITH gc_grace_seconds = 200")
  const purgedSeconds = Math.floor(cluster.simulation.clock.nowMicros() / 1e6) - 200
  await lose(operated, "clock", flip)
  await cluster.wait(start(1))
  await run(cluster, 1, "ALTER TABLE ks.t WITH gc_grace_seconds = 864000")
  expect(cluster.table("ks", "t").descriptor.purgeMark).toBeGreaterThanOrEqual(purgedSeconds)
})

test("no spare is recommended after an earlier release has run", async () => {
  const operated = await withRow({ nodes: 1 })
  const { identity } = operated.cluster.node(1).parts
  await lose(operated, "metadata", flip)
  put(operated.disk, "node1/identity", encodeStateFile({ ...identity, incarnation: identity.incarnation + 1 }))
  for (let starts = 0; starts < 2; starts++) expect(await refusal(operated)).toContain("Do not use")
})

test("a damaged or removed metadata log stops the node, and names the remedy", async () => {
  const operated = await withRow({ nodes: 1 })
  const { cluster, disk } = operated
  cluster.kill(1)
  disk.corrupt("node1/metadata.log", 40)
  expect(await refusal(operated)).toMatch(/metadata.log: .*CRC.*--replace/)
  disk.remove("node1/metadata.log")
  expect(await refusal(operated)).toMatch(/metadata.log is missing.*--replace/)
})

test("an older copy or a peer's copy counts as lost, but a file of an earlier release does not", async () => {
  const operated = await withRow({})
  const { cluster, disk, log, start } = operated
  const copyOf = (name: string, node = 1) => Buffer.from(cluster.simulation.disk(node).contents(`node${node}/${name}`))
  const wrong = ["identity", "runs", "metadata.log"].map((name) => [name, copyOf(name)] as const)
  await cluster.wait(start(1))
  await run(cluster, 1, "ALTER TABLE ks.t ADD more int")
  cluster.kill(1)
  for (const name of ["identity", "metadata", "metadata.log"]) wrong.push([name, copyOf(name, 2)])
  for (const [name, bytes] of wrong) {
    const right = copyOf(name)
    put(disk, `node1/${name}`, bytes)
    expect(await refusal(operated)).toContain(`node1/${name}`)
    put(disk, `node1/${name}`, name === "metadata.log" ? right : copyOf(`${name}.spare`))
  }
  for (const isOfEarlierRelease of [false, true]) {
    await cluster.wait(start(1))
    const { identity } = cluster.node(1).parts
    await lose(operated, "dirty", (_, path) => put(disk, path, encodeStateFile(Buffer.from("{ }"))))
    if (isOfEarlierRelease)
      put(disk, "node1/identity", encodeStateFile({ ...identity, incarnation: identity.incarnation + 1 }))
    await cluster.wait(start(1))
    expect(log).toEqual(isOfEarlierRelease ? [] : [expect.stringContaining(STATE_FILES.dirty.effect)])
  }
})

test("`keep` accepts a copy of a running node, and no spare of another cluster is recommended", async () => {
  const operated = await withRow({ nodes: 1 })
  const { cluster, disk, start } = operated
  const copies = ["node1/runs", "node1/metadata.log"].map((path) => [path, Buffer.from(disk.contents(path))] as const)
  await cluster.wait(start(1))
  await run(cluster, 1, "ALTER TABLE ks.t ADD more int")
  cluster.kill(1)
  for (const [path, bytes] of copies) put(disk, path, bytes)
  expect(await refusal(operated)).toMatch(/--on-stale-data keep.*delete node1\/checksums/)
  await cluster.wait(start(1, { onStaleData: "keep" }))
  cluster.kill(1)
  const saved = readStateFile(disk, "node1/metadata") as { state: object }
  put(disk, "node1/metadata", encodeStateFile({ ...saved, state: { ...saved.state, clusterId: "other" } }))
  expect(await refusal(operated)).not.toContain("spare")
})
