// Replaces and refreshes the view of workload.ts again and again, under writes, crashes and partitions.
import { expect } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { resultWithin } from "../../runtime/clock.ts"
import type { Random } from "../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../simulation/operator/draws.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { SubscriberCopy } from "../simulated/subscriber-copy.ts"
import { rowsOf } from "../sql-views/harness/rows.ts"
import { Session, isCausedByFault } from "../sql-views/harness/session.ts"
import * as workload from "./workload.ts"

const NODES = [1, 2, 3]
const VERSIONS = 3

forSeeds(
  "no read sees a missing or half-built version",
  30,
  async (_, environment) => {
    const configure = () => ({ hasViewExtensions: true, tokensPerNode: 1 })
    const cluster = await environment.start({ warned: () => undefined, configure })
    const [random, session] = [cluster.simulation.random.child("replacements"), new Session(cluster)]
    await cluster.wait(session.run([workload.KEYSPACE, ...workload.SETUP]))
    for (const { store } of cluster.running) await cluster.wait(store.flush())
    const clients = new Clients(session, random)
    let isRefreshed = false
    for (let version = 1; version <= VERSIONS; version++) {
      isRefreshed = oneIn(random, 4)
      await cluster.wait(session.send(workload.definition(version, random.below(4), isRefreshed)))
      environment.startBackgroundFaults(cluster)
      await cluster.sleep(random.below(pick(random, [20, 200, 1000])))
      const [victim, ...others] = shuffled(random, NODES)
      const fault = pick(random, ["kill", "powerLoss", "partition", "none"] as const)
      if (fault === "partition") cluster.partition([victim!], others)
      else if (fault !== "none") cluster[fault](victim!)
      await cluster.sleep(random.below(pick(random, [200, 3000])))
      await environment.settle(cluster, 0)
      // Otherwise the next replacement may supersede this one.
      if (version === VERSIONS || !oneIn(random, 4))
        await cluster.wait(session.send("WAIT FOR VIEW v USING TIMEOUT 5m"))
    }
    clients.isWriting = false
    await cluster.sleep(2500)
    const expected = workload.expectedGroups(await cluster.wait(session.rows("SELECT * FROM t")))
    if (isRefreshed || oneIn(random, 4)) await cluster.wait(session.send("REFRESH MATERIALIZED VIEW CONCURRENTLY v"))
    await cluster.wait(session.run(["WAIT FOR VIEW v", "WAIT FOR VIEW d"]))
    const byIndex = `SELECT * FROM v WHERE total IN (${expected.map((group) => group.split(" ")[1])})`
    expect(JSON.stringify(await cluster.wait(session.rows(`EXPLAIN ${byIndex}`)))).toContain("Reading index")
    for (const node of NODES)
      for (const query of ["SELECT * FROM v", "SELECT * FROM d", byIndex]) {
        const rows = await cluster.wait(session.rows(query, { node, consistency: CONSISTENCY.one }))
        expect([workload.groupsOf(rows), Number(rows[0]!["version"])], query).toEqual([expected, VERSIONS])
      }
    await cluster.sleep(1500)
    await cluster.wait(clients.stop())
    expect(workload.groupsOf(clients.copy.rows)).toEqual(expected)
    expect(clients.reads).toBeGreaterThan(10)
  },
  { nodes: 3, dataCenters: 1, repairEverySeconds: 0, segmentBytes: 256 << 10, linkStallMs: 0 },
)

class Clients {
  readonly copy = new SubscriberCopy()
  isWriting = true
  reads = 0
  readonly #session: Session
  readonly #loops: Promise<unknown>
  #isStopped = false

  constructor(session: Session, random: Random) {
    this.#session = session
    const options = () => ({ node: pick(random, session.nodes), consistency: CONSISTENCY.quorum })
    const write = async () => this.isWriting && session.send(workload.write(random.below(1000)), options())
    const read = async () => {
      const query = pick(random, workload.READS)
      const result = await session.allPages(query, { ...options(), pageSize: pick(random, [0, 2]) })
      workload.expectWhole(rowsOf(result), query)
      expect(result.warnings, query).toEqual([])
      this.reads++
    }
    const follow = async () => {
      const { pagingState } = this.copy
      const page = await session.send(workload.SUBSCRIBE, { ...options(), pageSize: 1, pagingState })
      if (pagingState === this.copy.pagingState) this.copy.apply(page)
      workload.expectWhole(this.copy.rows, "the subscriber")
    }
    this.#loops = Promise.all([this.#repeat(write, 400), this.#repeat(read, 60), this.#repeat(follow, 100)])
    this.#loops.catch(() => undefined)
  }

  stop(): Promise<unknown> {
    this.#isStopped = true
    return this.#loops
  }

  /** A request to a node that dies never ends. */
  async #repeat(request: () => Promise<unknown>, pauseMs: number): Promise<void> {
    const failures: unknown[] = []
    while (!this.#isStopped && failures.length === 0) {
      const sent = request().catch((error: unknown) => isCausedByFault(error) || failures.push(error))
      await resultWithin(this.#session.cluster.simulation.clock, 1500, sent, undefined)
      await this.#session.sleep(pauseMs)
    }
    if (failures.length > 0) throw failures[0]
  }
}
