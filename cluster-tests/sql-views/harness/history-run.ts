// A run without faults, which is cheap enough for many definitions. Half of the views are created before the writes and
// half during them. After each round of writes, and after each expiry, every view is compared with SQLite. One
// is also compared during a build.
import type { Environment } from "../../../simulation/cluster/environment.ts"
import { oneIn, pick } from "../../../simulation/operator/draws.ts"
import { type Feature, baseTables } from "./feature.ts"
import { Session } from "./session.ts"
import { createTable } from "./tables.ts"
import { ViewSet } from "./view-set.ts"
import { exampleWrites, randomWrite } from "./writes.ts"

const DEFINITIONS = 6
const WRITES_PER_ROUND = 30
const READS = 5
/** Cells expire in the middle of a jump, and so never during a comparison. */
const JUMP_SECONDS = 20_000
const TTLS_SECONDS = [0.5 * JUMP_SECONDS, 1.5 * JUMP_SECONDS]

export async function runHistory(feature: Feature, environment: Environment): Promise<void> {
  const cluster = await environment.start({
    metadataLagMs: 2,
    obligationChecksPerEvent: 1,
    configure: () => ({ hasViewExtensions: true, tokensPerNode: 2 }),
  })
  const { clock, scheduler } = cluster.simulation
  const random = cluster.simulation.random.child(`${feature.name} ${environment.knobs.nodes}`)
  const session = new Session(cluster)
  const drawn = Array.from({ length: DEFINITIONS }, (_, at) => feature.draw(random, `v${at}`))
  const tables = baseTables(drawn.flat())
  const set = new ViewSet(session, feature, tables)
  const write = async (): Promise<void> => {
    for (let left = WRITES_PER_ROUND; left > 0; left--) {
      const { node, store, metadata } = pick(random, cluster.running)
      const text = randomWrite(random, tables, {
        nowMicros: clock.nowMicros(),
        tieMicros: 50_000,
        ttlsSeconds: TTLS_SECONDS,
      })
      if (process.env["SQL_VIEWS_VERBOSE"] !== undefined) console.log(`${clock.nowMicros()}: ${text}`)
      await session.send(text, { node })
      await session.sleep(random.below(5))
      if (oneIn(random, 5)) await set.warm(node)
      if (oneIn(random, 30)) await store.flush()
      // The node may not yet know a view that is being created.
      const known = session.stored.filter(({ id }) => metadata.current().schema.tableById(id) !== null)
      if (oneIn(random, 30)) await store.operations?.compact([pick(random, known).id])
    }
  }
  const expire = (jumps: number): Promise<void> => {
    scheduler.jump(jumps * JUMP_SECONDS * 1e6)
    return session.sleep(1500)
  }
  const run = async (): Promise<void> => {
    await session.run([
      `CREATE KEYSPACE ks WITH replication = ${environment.replicationText}`,
      ...tables.map(createTable),
    ])
    await set.create(drawn.slice(0, DEFINITIONS / 2).flat())
    set.startClient()
    await session.run(exampleWrites(environment.seed, tables).filter(() => oneIn(random, 2)))
    await Promise.all([write(), set.create(drawn.slice(DEFINITIONS / 2).flat())])
    await set.check(READS)
    await set.checkDuringBuild(drawn.at(-1)!)
    for (const jumps of [1, 2]) {
      await write()
      await set.check(READS)
      if (jumps === 2) await set.expectCleanScrub(pick(random, drawn))
      await expire(jumps)
      await set.check(1)
    }
    set.client?.stop()
  }
  let isOver = false
  void run().then(() => (isOver = true))
  await cluster.simulation.run(() => isOver, { maxMs: 4 * JUMP_SECONDS * 1000 })
}
