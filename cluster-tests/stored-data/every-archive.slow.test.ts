// Opens every archive in testdata/ as operators do after a stopped upgrade: the nodes start minutes apart and in either
// order, or one node never returns and is replaced.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { forceRecovery } from "../../node/admin/force-recovery.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { untilMembers } from "../simulated/members.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { everyNth } from "../tiers/sample.ts"
import { contentsOf } from "./archive-contents.ts"
import { install } from "./open-archive.ts"
import { allArchives, nodesOf, storedDataOf } from "./stored-data.ts"

/** The start of each node, which resolves when the node accepts clients. */
type Starts = readonly Promise<void>[]
/** Starts the nodes of an installed archive. `lost` is the node to leave out, if the opening loses one. */
type Opening = (cluster: SimulatedCluster, nodes: readonly number[], lost: number) => Promise<Starts>

const OPENINGS: Readonly<Record<string, Opening>> = {
  "in ascending order": startApart,
  "in descending order": (cluster, nodes) => startApart(cluster, nodes.toReversed()),
  "with a node replaced": replace,
}
const ARCHIVES = allArchives()
const CASES = ARCHIVES.flatMap((archive) => Object.keys(OPENINGS).map((opening) => [archive, opening] as const))
/** It shares no factor with the number of openings, so each sample has all of them. */
const SAMPLE_STEP = 7
const APART_MS = 120_000
const CATCH_UP_MS = 60_000
/** The number of the node that replaces the lost one. No archive has it. */
const REPLACEMENT = 9

test.for(ARCHIVES)("the rows of %s are known", (archive) => {
  expect(Object.values(contentsOf(archive).results).flat()).not.toEqual([])
})

test.for(everyNth(CASES, SAMPLE_STEP))("%s opens %s", async ([archive, opening]) => {
  const nodes = nodesOf(storedDataOf(archive).files)
  const { results, configure, lost = nodes.at(-1)! } = contentsOf(archive)
  const cluster = install(archive, 60_000, (node) => ({
    hasViewExtensions: true,
    ...configure?.(node),
    ...(node === REPLACEMENT && { replace: addressOf(lost) }),
  }))
  await cluster.wait(Promise.all(await OPENINGS[opening]!(cluster, nodes, lost)))
  await untilMembers(cluster, nodes.length)
  await cluster.sleep(CATCH_UP_MS)
  expect(cluster.state.nodes.map(({ listenAddress, state }) => `${listenAddress} ${state}`).sort()).toEqual(
    cluster.running.map(({ node }) => `${addressOf(node)} normal`).sort(),
  )

  for (const { node, metadata } of cluster.running) expect(metadata.current().isUpgraded, `node ${node}`).toBe(true)

  const session = new ViewSession(cluster)
  // Reads at ONE do no read repair, so they show what each replica holds.
  const expectOnAll = async (query: string, expected: readonly string[]): Promise<void> => {
    for (const { node } of cluster.running) {
      const rows = await session.rows(query, { consistency: CONSISTENCY.one }, node)
      const lines = rows.map((row) => Object.values(row).map(String).join(" ")).sort()
      expect(lines, `${query} on node ${node}`).toEqual(expected)
    }
  }
  for (const [query, rows] of Object.entries(results)) await expectOnAll(query, rows)

  const { node: lastStarted } = cluster.running.at(-1)!
  const centres = Map.groupBy(cluster.state.nodes, ({ dataCenter }) => dataCenter)
  const factors = [...centres].map(([name, { length }]) => `'${name}': ${length}`).join(", ")
  for (const statement of [
    `CREATE KEYSPACE added WITH replication = {'class': 'NetworkTopologyStrategy', ${factors}}`,
    "CREATE TABLE added.t (k int PRIMARY KEY, v int)",
    "INSERT INTO added.t (k, v) VALUES (1, 2)",
  ])
    await session.run(statement, {}, lastStarted)
  await expectOnAll("SELECT k, v FROM added.t", ["1 2"])
})

function addressOf(node: number): string {
  return `127.0.0.${node}`
}

/** Waits for no start, because a joining node accepts clients only once the other nodes are up or replaced. */
async function startApart(cluster: SimulatedCluster, nodes: readonly number[]): Promise<Starts> {
  const starts: Promise<void>[] = []
  for (const node of nodes) {
    const start = cluster.startNode(node)
    // The caller reports a failure.
    start.catch(() => undefined)
    starts.push(start)
    if (node !== nodes.at(-1)) await cluster.sleep(APART_MS)
  }
  return starts
}

/** Follows docs/operations/recovery.md. */
async function replace(cluster: SimulatedCluster, nodes: readonly number[], lost: number): Promise<Starts> {
  const survivors = nodes.filter((node) => node !== lost)
  const starts = await startApart(cluster, survivors)
  await cluster.sleep(APART_MS)
  const { parts, metadata } = cluster.node(1)
  const liveVoters = metadata.voters.filter((node) => survivors.includes(node))
  if (2 * liveVoters.length <= metadata.voters.length)
    await cluster.wait(forceRecovery(parts, { lost: [addressOf(lost)], isDryRun: false }))
  return [...starts, cluster.startNode(REPLACEMENT)]
}
