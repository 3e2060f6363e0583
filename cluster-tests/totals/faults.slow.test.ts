// Every answer from totals equals a model, while nodes crash and are cut off, and an operator works on the cluster.
import { expect, test } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { pick } from "../../simulation/operator/draws.ts"
import { refill } from "../recovery/damaged-cluster.ts"
import { operate, run } from "../simulated/members.ts"
import { MembershipChanges } from "../simulated/membership-changes.ts"
import { compact, pass, repair } from "../simulated/purging.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { ModelledClient, QUERY, TABLE, attempt, insist } from "./modelled-client.ts"
import { Sales, TOTALS } from "./sales.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { NOTHING_FOUND, ViewSession } from "../simulated/view-session.ts"

const GRACE_SECONDS = 3600
const STEPS = 10
const EVENTS = ["move", "form", "purge", "damage", "load"] as const

forSeeds("totals equal the model under faults", { all: 50, sample: [1, 2, 3, 4, 5] }, async (seed, environment) => {
  const changes = await MembershipChanges.start(environment, "ks", { hasViewExtensions: true })
  const { cluster } = changes
  const { clock } = cluster.simulation
  const random = cluster.simulation.random.child("totals")
  const event = EVENTS[seed % EVENTS.length]!
  const clients = [0, 1, 2].map((owner) => new ModelledClient(cluster, owner, environment.knobs.dataCenters > 1))
  const all = (work: (client: ModelledClient) => Promise<void>): Promise<unknown> =>
    cluster.wait(Promise.all(clients.map(work)))
  const send = (text: string): Promise<unknown> => insist(cluster, random, text, { consistency: CONSISTENCY.quorum })
  const nodes = (): number[] => cluster.running.map(({ node }) => node)

  const underFaults = async (operation: () => Promise<unknown>): Promise<void> => {
    let isRunning = true
    const traffic = async (client: ModelledClient): Promise<void> => {
      for (let left = STEPS; left > 0; left--) {
        await client.write()
        if (random.below(8) === 0)
          cluster.running[random.below(7)]?.store.flush(cluster.table("ks", "t").id).catch(() => undefined)
        await clock.sleep(random.below(2) * random.float() * 800)
        if (random.below(3) > 0) await client.check("v", attempt)
      }
    }
    environment.startBackgroundFaults(cluster)
    const work = Promise.all([operation(), ...clients.map(traffic)]).finally(() => (isRunning = false))
    await cluster.wait(Promise.all([work, changes.injectFaults(random, () => isRunning)]))
    environment.stopBackgroundFaults(cluster)
    await cluster.simulation.run(() => changes.isWhole && cluster.isStable, { maxMs: 120_000 })
  }

  await run(cluster, 1, `CREATE KEYSPACE ks WITH replication = ${environment.replicationText}`)
  await run(
    cluster,
    1,
    `${TABLE} WITH gc_grace_seconds = ${GRACE_SECONDS} AND read_repair = '${pick(random, ["BLOCKING", "NONE"])}'`,
  )
  for (let left = 8; left > 0; left--) await all((client) => client.write())
  for (const node of event === "load" ? nodes() : [])
    await operate(cluster, node, "snapshot", { keyspace: "ks", tag: "early" })
  const [first, second] = pick(random, [
    ["entries", "totals"],
    ["totals", "entries"],
  ])
  if (event === "form")
    await run(cluster, 1, `CREATE MATERIALIZED VIEW ks.changed AS ${QUERY} WITH aggregation = '${first}'`)
  await run(cluster, 1, `CREATE MATERIALIZED VIEW ks.v AS ${QUERY} ${TOTALS}`)
  await underFaults(async () => {
    if (event === "move") await changes.change(random)
    if (event === "form") await send(`ALTER MATERIALIZED VIEW ks.changed WITH aggregation = '${second}'`)
  })

  const node = pick(random, nodes())
  if (event === "form") {
    await cluster.wait(send("WAIT FOR VIEW ks.changed WITH REPAIR"))
    expect(cluster.table("ks", "changed").descriptor.unstored ?? "entries").toBe(second)
    await all((client) => client.check("changed", insist))
  }
  if (event === "purge") {
    await pass(cluster, 2 * GRACE_SECONDS)
    if (environment.knobs.copies * environment.knobs.dataCenters > 1)
      for (const each of nodes()) await repair(cluster, each)
    await compact(
      cluster,
      nodes().filter((each) => each === node || random.below(2) === 0),
    )
  }
  if (event === "load") {
    // The snapshots have rows that were deleted since, and must not bring them back.
    for (const each of nodes())
      await operate(cluster, each, "import", { keyspace: "ks", table: "t", snapshot: "early" })
  }
  const disk = cluster.simulation.disk(node)
  const folder = `node${node}/data/tables/${cluster.table("ks", "t").id}`
  if (event === "damage") await cluster.wait(cluster.node(node).store.flush())
  if (event === "damage" && disk.exists(folder)) {
    // With fewer copies, a damaged SSTable may have the only one of a row.
    const files = disk.list(folder).filter((name) => name === "summary" || environment.knobs.copies >= 3)
    cluster.kill(node)
    for (const name of files.filter(() => random.below(2) === 0))
      disk.corrupt(`${folder}/${name}`, random.below(disk.contents(`${folder}/${name}`).length), 4)
    await cluster.restart(node)
    await all((client) => client.check("v", insist))
    await cluster.simulation.run(() => cluster.isStable, { maxMs: 120_000 })
    await refill(cluster, node)
  }
  for (let left = 2; left > 0; left--) await all((client) => client.check("v", insist).then(() => client.write()))
  cluster.kill(node)
  await cluster.restart(node)
  await all((client) => client.check("v", insist))
  await cluster.simulation.run(() => cluster.isStable, { maxMs: 120_000 })
  const session = new ViewSession(cluster)
  expect(await session.one("REPAIR MATERIALIZED VIEW ks.v")).toMatchObject(NOTHING_FOUND)
  const status = await session.one(
    "SELECT * FROM system_views.view_status WHERE keyspace_name = 'ks' AND view_name = 'v'",
  )
  expect(status).toMatchObject({ mismatches_missing: 0, mismatches_ghost: 0, mismatches_stale: 0 })
})

test("a row that arrives between the comparison and the sum does not come back without its deletion", async () => {
  const sales = await Sales.start(10)
  const { session, cluster } = sales
  await sales.create()
  await session.writeBypassingViews(sales.delete(77), [2, 3])
  const held: (() => void)[] = []
  for (const node of [2, 3]) {
    const { network } = cluster.node(node).parts
    const send = network.send.bind(network)
    network.send = (to, lane, bytes) =>
      bytes[0] === VERB.totalsAnswer
        ? held.push(send.bind(null, to, lane, Buffer.from(bytes))) > 0
        : send(to, lane, bytes)
  }
  const reading = session.send("SELECT sum(n)::int FROM k.v", { consistency: CONSISTENCY.quorum }, 1)
  await session.writeBypassingViews("INSERT INTO k.sales (shop, id, status) VALUES (77, 77, 1) USING TIMESTAMP 1", [1])
  expect(held).toHaveLength(2)
  for (const release of held) release()
  expect((await cluster.wait(reading)).rows[0]![0]!.readInt32BE()).toBe(10)
})

test("a read sees a large deletion that was acknowledged before its view updates were derived", async () => {
  const sales = await Sales.start(1500, { nodes: 1, sizes: { ...DEFAULT_SIZES, rowsPerChunk: 1 } }, 1)
  await sales.session.run("CREATE MATERIALIZED VIEW k.stored AS SELECT * FROM sales PRIMARY KEY (id, shop)")
  await sales.create()
  await sales.session.run("DELETE FROM k.sales WHERE shop = 0")
  expect(sales.cluster.node(1).store.deferredDeletionCount!()).toBe(1)
  sales.amounts.clear()
  await sales.check()
})

test("a row that one replica purges after the read's second counts once", async () => {
  const sales = await Sales.start(2, {}, 1)
  const { session, cluster } = sales
  await session.run("ALTER TABLE k.sales WITH gc_grace_seconds = 1")
  await sales.create()
  await sales.write(2, 3, "USING TTL 2")
  const nowSeconds = Math.floor(cluster.simulation.clock.nowMicros() / 1e6)
  await pass(cluster, 300, 2)
  await operate(cluster, 1, "repair", { keyspace: "k" })
  await cluster.sleep(10_000)
  await operate(cluster, 1, "compact", { keyspace: "k" })
  await session.writeBypassingViews(sales.insert(3), [2, 3])
  await sales.check(1, { consistency: CONSISTENCY.all, nowSeconds })
})
