// Tests writes that were acknowledged before a TRUNCATE but reach a replica after it, on every path that a write can
// take.
import { describe, expect, test } from "vitest"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { TABLE_ID, insert } from "../../coordinator/testing.ts"
import type { MetadataService } from "../../node/metadata/metadata-service.ts"
import { HEALTHY_LINK } from "../../runtime/simulated/simulated-network.ts"
import type { ClientResult } from "../../simulation/cluster/simulated-client.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"

const LATE = { ...HEALTHY_LINK, delayMinMs: 800, delayMaxMs: 800 }
const SLOW = { ...HEALTHY_LINK, delayMinMs: 500, delayMaxMs: 500 }
const DEAF = { ...HEALTHY_LINK, dropRate: 1 }

class Setting {
  readonly cluster: SimulatedCluster
  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  static async start(seed: number): Promise<Setting> {
    const setting = new Setting(
      await SimulatedCluster.start({ seed, nodes: 3, schema: { keyspaces: [], nextTableId: 1000 } }),
    )
    await setting.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
    await setting.run("CREATE TABLE ks.t (k text, c int, s text STATIC, v text, l list<int>, PRIMARY KEY (k, c))")
    await setting.run("CREATE TABLE ks.kept (k text PRIMARY KEY, v text)")
    await setting.run("CREATE TABLE ks.counts (k text PRIMARY KEY, n counter)")
    await setting.cluster.sleep(1000)
    return setting
  }

  run(statement: string, consistency: Consistency = CONSISTENCY.quorum, node = 1): Promise<ClientResult> {
    return this.cluster.wait(this.cluster.client(node).query(statement, { consistency }))
  }
  link(conditions: typeof HEALTHY_LINK | null, from = 1, to = 3): void {
    this.cluster.simulation.hub.setConditions(from, to, conditions)
  }

  /** Truncates the table on nodes 1 and 2. Node 3 learns of it about 200 ms after the returned promise resolves. */
  async truncateWithout3(name: string): Promise<void> {
    for (const from of [1, 2]) this.link(SLOW, from, 3)
    const [first, second, third] = [1, 2, 3].map((node) => this.cluster.node(node).metadata) as [
      MetadataService,
      MetadataService,
      MetadataService,
    ]
    const epoch = first.current().epoch + 1
    void first.propose({ kind: "truncate", table: this.cluster.table("ks", name).id })
    await this.cluster.simulation.run(() => second.current().epoch === epoch, { maxMs: 10_000 })
    expect(third.current().epoch).toBe(epoch - 1)
  }

  /** Waits for the cluster to settle. Returns the number of rows read at ONE through each node, and then at ALL. */
  async rows(table = "t"): Promise<number[]> {
    await this.cluster.sleep(30_000)
    const counts: number[] = []
    for (const node of [1, 2, 3])
      counts.push((await this.run(`SELECT * FROM ks.${table}`, CONSISTENCY.one, node)).rows.length)
    counts.push((await this.run(`SELECT * FROM ks.${table}`, CONSISTENCY.all)).rows.length)
    return counts
  }
}

const BEFORE = "INSERT INTO ks.t (k, c, v) VALUES ('k', 1, 'before')"

describe("a row written before a TRUNCATE does not reappear", () => {
  test("when its message is delayed", async () => {
    for (let seed = 1; seed <= 5; seed++) {
      const setting = await Setting.start(seed)
      setting.link(LATE)
      await setting.run(BEFORE)
      setting.link(null)
      await setting.run("TRUNCATE ks.t")
      expect(await setting.rows(), `seed ${seed}`).toEqual([0, 0, 0, 0])
    }
  })

  test("when its message arrives after the data is truncated but before the TRUNCATE's epoch takes effect", async () => {
    const setting = await Setting.start(6)
    const { metadata, metadataLag } = setting.cluster.node(3)
    metadataLag.ms = 1500
    setting.link(LATE)
    await setting.run(BEFORE)
    setting.link(null)
    const truncating = setting.cluster.client(1).query("TRUNCATE ks.t")
    const epoch = metadata.current().epoch + 1
    await setting.cluster.simulation.run(() => metadata.current().epoch === epoch, { maxMs: 10_000 })
    // Restart the node, so that it replays unflushed writes from the commit log.
    setting.cluster.kill(3)
    await setting.cluster.restart(3)
    await setting.cluster.wait(truncating)
    expect(await setting.rows()).toEqual([0, 0, 0, 0])
  })

  test("when it arrives as a hint, whose update to another table is still applied", async () => {
    const setting = await Setting.start(7)
    setting.link(DEAF)
    await setting.run(
      "BEGIN BATCH INSERT INTO ks.t (k, c, v) VALUES ('k', 1, 'before'); INSERT INTO ks.kept (k, v) VALUES ('k', 'v'); APPLY BATCH",
    )
    await setting.cluster.sleep(500)
    setting.link(null)
    await setting.run("TRUNCATE ks.t")
    expect(await setting.rows()).toEqual([0, 0, 0, 0])
    expect(await setting.rows("kept")).toEqual([1, 1, 1, 1])
  })

  test("when the batch log replays it", async () => {
    const setting = await Setting.start(8)
    const { epoch } = setting.cluster.node(1).metadata.current()
    expect(setting.cluster.table("ks", "t").id).toBe(TABLE_ID)
    await setting.run("TRUNCATE ks.t")
    const { coordinator } = setting.cluster.node(1)
    // Write as batch-replay.ts does before it learns of the TRUNCATE. The write must succeed, so that the batch leaves
    // the batch log.
    await setting.cluster.wait(
      new Promise<void>((resolve, reject) => {
        coordinator.write(
          "ks",
          insert("k", 1, "before", 1),
          1,
          CONSISTENCY.quorum,
          "BATCH",
          { done: (error) => (error === null ? resolve() : reject(error)) },
          epoch,
        )
      }),
    )
    expect(await setting.rows()).toEqual([0, 0, 0, 0])
  })

  test("when read repair sends it", async () => {
    for (let seed = 10; seed < 15; seed++) {
      const setting = await Setting.start(seed)
      setting.cluster.partition([1, 2], [3])
      await setting.run(BEFORE)
      setting.cluster.heal()
      await setting.cluster.sleep(5)
      // The read's responses arrive at once, but its repair is delayed.
      const reading = setting.cluster
        .client(1)
        .query("SELECT * FROM ks.t", { consistency: CONSISTENCY.all })
        .catch(() => undefined)
      await setting.cluster.sleep(1)
      setting.link(LATE)
      await setting.run("TRUNCATE ks.t", CONSISTENCY.quorum, 2)
      await setting.cluster.wait(reading)
      setting.link(null)
      expect(await setting.rows(), `seed ${seed}`).toEqual([0, 0, 0, 0])
    }
  })

  test("when a conditional update is committed late", async () => {
    const setting = await Setting.start(16)
    setting.link(LATE)
    await setting.run(`${BEFORE} IF NOT EXISTS`)
    setting.link(null)
    await setting.run("TRUNCATE ks.t")
    expect(await setting.rows()).toEqual([0, 0, 0, 0])
  })
})

describe("through a coordinator that has not yet learned of the TRUNCATE", () => {
  async function behind(seed: number, name: string): Promise<Setting> {
    const setting = await Setting.start(seed)
    await setting.run("INSERT INTO ks.t (k, c, l) VALUES ('k', 1, [1, 2, 3])", CONSISTENCY.all)
    await setting.run("UPDATE ks.counts SET n = n + 5 WHERE k = 'k'", CONSISTENCY.all, 3)
    await setting.truncateWithout3(name)
    return setting
  }

  test("a write at QUORUM is retried and survives", async () => {
    const setting = await behind(23, "t")
    const row = setting.cluster.client(3).query("INSERT INTO ks.t (k, c, v) VALUES ('k', 2, 'after')")
    const batch = setting.cluster
      .client(3)
      .query(
        "BEGIN BATCH INSERT INTO ks.t (k, c) VALUES ('a', 1); INSERT INTO ks.t (k, c) VALUES ('b', 1); APPLY BATCH",
      )
    await setting.cluster.wait(Promise.all([row, batch]))
    expect(await setting.rows()).toEqual([3, 3, 3, 3])
  })

  test("a counter update reads the counter again, and so starts from zero", async () => {
    const setting = await behind(21, "counts")
    await setting.run("UPDATE ks.counts SET n = n + 2 WHERE k = 'k'", CONSISTENCY.quorum, 3)
    await setting.cluster.sleep(30_000)
    const { rows } = await setting.run("SELECT n FROM ks.counts WHERE k = 'k'", CONSISTENCY.quorum, 2)
    expect(rows[0]?.[0]?.readBigInt64BE()).toBe(2n)
  })

  test("an element of a truncated list cannot be set", async () => {
    const setting = await behind(22, "t")
    await expect(
      setting.run("UPDATE ks.t SET l[1] = 9 WHERE k = 'k' AND c = 1", CONSISTENCY.quorum, 3),
    ).rejects.toThrow(/list/)
    expect(await setting.rows()).toEqual([0, 0, 0, 0])
  })
})
