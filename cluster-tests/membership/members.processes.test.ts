// Adds, replaces and decommissions nodes through the command line.
import { Client, types } from "cassandra-driver"
import { expect, test } from "vitest"
import { addressAfter } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { belvedere, launch, temporaryDirectory } from "../processes/launcher.ts"
import { sampled } from "../tiers/sample.ts"

const ROWS = sampled(500, 2000)

test("the table and its view stay complete when a node is added, one is replaced and one is decommissioned", async () => {
  const directory = temporaryDirectory()
  const first = addressAfter(FIRST_ADDRESS, 120)
  const launched = await launch("belvedere start", directory.path, first)
  const second = addressAfter(first, 1)
  const client = new Client({
    contactPoints: [`${second}:9042`],
    localDataCenter: "datacenter1",
    queryOptions: { consistency: types.consistencies.all, prepare: true, fetchSize: 10_000 },
  })
  const check = async (): Promise<void> => {
    for (const table of ["t", "by_v"])
      expect((await client.execute(`SELECT id FROM ks.${table}`)).rowLength, table).toBe(ROWS)
  }
  const states = async (): Promise<string[]> =>
    (await belvedere("nodetool", "-h", second, "status")).out
      .split("\n")
      .filter((line) => /^[UD][NLJM] /.test(line))
      .map((line) => line.split(/ +/).slice(0, 2).join(" "))
      .sort()
  try {
    await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
    await client.execute("CREATE TABLE ks.t (id int PRIMARY KEY, v int)")
    await client.execute(
      "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND id IS NOT NULL PRIMARY KEY (v, id)",
    )
    for (let id = 0; id < ROWS; id += 50)
      await Promise.all(
        Array.from({ length: 50 }, (_, index) =>
          client.execute("INSERT INTO ks.t (id, v) VALUES (?, ?)", [id + index, (id + index) % 7]),
        ),
      )
    expect(await belvedere("cluster", "add", "--data", directory.path)).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^node3 has joined/),
    })
    await check()
    expect(await belvedere("cluster", "replace", "node1", "--data", directory.path)).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^node1 was replaced and has streamed its data from the other nodes/),
    })
    await check()
    expect(await states()).toEqual([0, 1, 2].map((index) => `UN ${addressAfter(first, index)}`))
    expect(await belvedere("nodetool", "-h", addressAfter(first, 2), "decommission")).toMatchObject({
      code: 0,
      error: "",
    })
    await check()
    expect(await states()).toEqual([0, 1].map((index) => `UN ${addressAfter(first, index)}`))
    expect(await belvedere("nodetool", "-h", second, "decommission")).toMatchObject({
      code: 2,
      error: expect.stringContaining(
        "Not enough live nodes to maintain replication factor in keyspace ks (RF = 2, N = 2)",
      ),
    })
  } finally {
    await client.shutdown()
    launched.process.kill("SIGTERM")
    await launched.exit
    directory.remove()
  }
})
