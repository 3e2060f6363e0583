// No value of a keyspace reaches a data centre without its replicas, unless a client there asks for it.
import { expect, test } from "vitest"
import { Buffer } from "../../runtime/pure.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { START_MS, at } from "../fills/fill-session.ts"
import { untilMembers } from "../simulated/members.ts"
import { EAST, WEST, eastAndWest, replicationIn } from "./east-and-west.ts"

const SECRET = "ada@example.org"

/** Returns the set that collects the nodes to which a message brings the secret, as text or in base64. */
function watchMessages({ simulation: { trace } }: SimulatedCluster): Set<number> {
  const receivers = new Set<number>()
  const forms = [SECRET, Buffer.from(SECRET).toString("base64")]
  trace.message = (_at, _from, to, _lane, bytes) => {
    if (forms.some((form) => Buffer.from(bytes).includes(form))) receivers.add(to)
  }
  return receivers
}

function holdersOf({ simulation }: SimulatedCluster): number[] {
  return [...EAST, ...WEST].filter((node) =>
    simulation.disk(node).contents(`node${node}/omitted-rows`).includes(SECRET),
  )
}

test("the keys of omitted rows follow the replication, and reads elsewhere fail without them", async () => {
  const session = await eastAndWest(["east"])
  const { cluster } = session
  const receivers = watchMessages(cluster)
  const read = (group: string, node: number): Promise<unknown> =>
    session.rows(`SELECT id FROM k.v WHERE grp = '${group}'`, {}, node)
  const alter = async (...centres: string[]): Promise<void> => {
    await session.run(`ALTER KEYSPACE k WITH ${replicationIn(...centres)}`)
    await untilMembers(cluster, 6)
    await cluster.sleep(3000)
  }
  await session.run("CREATE TABLE k.t (id text PRIMARY KEY, grp text, note text)")
  await session.run(
    "CREATE MATERIALIZED VIEW k.v AS SELECT grp, note || note AS twice, id FROM k.t PRIMARY KEY (grp, twice, id)",
  )
  await session.run("INSERT INTO k.t (id, grp, note) VALUES ('short', 'other', 'y')", {}, 1)
  await session.run(`INSERT INTO k.t (id, grp, note) VALUES ('${SECRET}', '${SECRET}', '${"y".repeat(40_000)}')`, {}, 1)
  await session.run("WAIT FOR VIEW k.v", {}, 1)
  expect([holdersOf(cluster), WEST.filter((node) => receivers.has(node))]).toEqual([EAST, []])
  await expect(read(SECRET, 1)).rejects.toThrow(`cannot hold the row with id = '${SECRET}'`)
  await expect(read(SECRET, 4)).rejects.toThrow("cannot hold a row of its input, which this read may need: a key")
  expect(await read("other", 1)).toEqual([{ id: "short" }])

  await alter("east", "west")
  await expect(read(SECRET, 4)).rejects.toThrow(`cannot hold the row with id = '${SECRET}'`)
  expect(await read("other", 4)).toEqual([{ id: "short" }])

  await alter("west")
  expect(holdersOf(cluster)).toEqual(WEST)
  await expect(read(SECRET, 1)).rejects.toThrow("cannot hold a row")
  await session.run(`DELETE FROM k.t WHERE id = '${SECRET}'`)
  await session.run("WAIT FOR VIEW k.v")
  expect(await read(SECRET, 1)).toEqual([])
})

test("a leader without replicas leaves the recomputation of a filled table to the owners", async () => {
  const session = await eastAndWest(["west"])
  const { cluster } = session
  await session.fillHours()
  await session.passTo(8.5, 4)
  const receivers = watchMessages(cluster)
  await session.run(`INSERT INTO k.readings (device, ts, value) VALUES ('${SECRET}', ${at(0.5)}, 1)`, {}, 5)
  // The first owner is down, so the next one must take the job.
  cluster.kill(4)
  await cluster.sleep(15_000)
  expect(EAST).toContain(cluster.node(1).metadata.leader)
  expect(await session.refresh(`hour >= ${START_MS} AND hour < ${at(1)}`, 6)).toMatchObject({ added: 1 })
  expect(EAST.filter((node) => receivers.has(node))).toEqual([])
})
