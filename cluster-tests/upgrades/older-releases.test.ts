// Once a view follows rules that an older release does not know, such a release must not take part in the cluster.
// These views have no stamp, as if release 0.5.0 had created them.
import { expect, test, vi } from "vitest"
import { FEATURE_LEVEL } from "../../coordinator/cluster/features.ts"
import { askByAddress } from "../../node/members/ask-by-address.ts"
import { encodeControl } from "../../node/metadata/control-message.ts"
import type { Identity } from "../../node/support/identity.ts"
import { readStateFile } from "../../node/support/state-file.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { whyTooOld } from "../../coordinator/cluster/required-release.ts"
import { omitStamps } from "../simulated/older-nodes.ts"

const NEW_RULES = "CREATE MATERIALIZED VIEW k.g AS SELECT count(*) FROM k.t WHERE b IS NOT NULL GROUP BY a"

async function start(...args: Parameters<typeof ViewSession.start>): Promise<ViewSession> {
  const session = await ViewSession.start(...args)
  omitStamps(session.cluster)
  return session
}

test("a node of an older release cannot join", async () => {
  const session = await start(0)
  const { cluster } = session
  await session.run(NEW_RULES)
  // A leader that is applying the end of the build would only tell the node to ask again.
  await session.run("WAIT FOR VIEW k.g")
  const leader = cluster.running.find(({ metadata }) => metadata.isLeader)!.parts.config
  const { featureLevel: _, ...member } = cluster.state.nodes[0]!
  const old = { ...member, node: 0, hostId: "old", listenAddress: "127.0.0.9", nativeAddress: "127.0.0.9", tokens: [] }
  const requester = cluster.running.find(({ metadata }) => !metadata.isLeader)!.parts
  const question = encodeControl(["join", JSON.stringify(old), 2, false, "", false])
  const answer = await cluster.wait(
    askByAddress(requester.network, leader.broadcastAddress, leader.listenPort, question),
  )
  expect(answer).toEqual(["refused", expect.stringContaining("materialized view k.g requires")])
})

test("a member that was downgraded is shut out until it is upgraded again", async () => {
  const warnings: string[] = []
  const session = await start(0, { warned: (_, line) => warnings.push(line) })
  const { cluster } = session
  await session.run(NEW_RULES)
  const { peerChecks, heartbeats } = cluster.node(1).parts
  const admits = peerChecks.admitsHeartbeat.bind(peerChecks)
  const downgrade = vi
    .spyOn(peerChecks, "admitsHeartbeat")
    .mockImplementation((message, stamp) =>
      admits(message, message.from === 3 ? { ...stamp, level: FEATURE_LEVEL.none } : stamp),
    )
  await cluster.sleep(5000)
  expect([peerChecks.isAdmitted(3), heartbeats.isAlive(3)]).toEqual([false, false])
  expect(warnings.filter((line) => line.includes("materialized view k.g requires"))).toHaveLength(1)
  downgrade.mockRestore()
  await cluster.sleep(5000)
  expect(heartbeats.isAlive(3)).toBe(true)
})

test("the data directory is closed to older releases from then on, and not before", async () => {
  const session = await start(0, { nodes: 1 }, 1)
  const { cluster } = session
  const formatVersion = (): number => {
    const { ports, config } = cluster.node(1).parts
    return (readStateFile(ports.disk, `${config.dataDirectory}/identity`) as Identity).formatVersion
  }
  await session.createView()
  expect(formatVersion()).toBe(2)
  await session.run(NEW_RULES)
  await cluster.sleep(1000)
  expect(formatVersion()).toBe(3)
  await session.run("DROP MATERIALIZED VIEW k.g")
  cluster.kill(1)
  await cluster.restart(1)
  expect(formatVersion()).toBe(3)
})

test("a view with SQL waits for its own feature level, and then shuts out the level below", async () => {
  const session = await start(0, { nodes: 1 }, 1)
  const { cluster } = session
  const { metadata, parts } = cluster.node(1)
  const create = "CREATE MATERIALIZED VIEW k.s AS SELECT * FROM k.t WHERE a IS NULL"
  const outdated = vi
    .spyOn(metadata, "outdatedMember")
    .mockImplementation((level) => (level >= FEATURE_LEVEL.sqlViews ? cluster.state.nodes[0]! : null))
  await session.run(NEW_RULES)
  await expect(session.run(create)).rejects.toThrow("k.s requires every node to be upgraded: 10.0.0.1")
  expect(whyTooOld(cluster.state.schema, FEATURE_LEVEL.readShortcuts)).toBeNull()
  outdated.mockRestore()
  await session.run(create)
  await cluster.sleep(1000)
  expect(whyTooOld(cluster.state.schema, FEATURE_LEVEL.readShortcuts)).toContain("k.s")
  expect(readStateFile(parts.ports.disk, `${parts.config.dataDirectory}/identity`)).toMatchObject({ formatVersion: 4 })
})

test.each([
  ["a union with stages", "SELECT a, count(*) AS n FROM k.t GROUP BY a UNION ALL SELECT b, 0 FROM k.t"],
  ["a total that selects no aggregate", "SELECT 1 AS one FROM k.t HAVING count(*) > 0"],
])("%s waits until every node can read and describe it", async (_, query) => {
  const session = await start(0, { nodes: 1 }, 1)
  const { cluster } = session
  const create = `CREATE MATERIALIZED VIEW k.s AS ${query}`
  const outdated = vi
    .spyOn(cluster.node(1).metadata, "outdatedMember")
    .mockImplementation((level) => (level > FEATURE_LEVEL.sqlViews ? cluster.state.nodes[0]! : null))
  await session.run("CREATE MATERIALIZED VIEW k.n AS SELECT count(*) AS n FROM k.t HAVING n > 0")
  await expect(session.run(create)).rejects.toThrow("k.s requires every node to be upgraded: 10.0.0.1")
  outdated.mockRestore()
  await session.run(create)
  await cluster.sleep(1000)
  expect(whyTooOld(cluster.state.schema, FEATURE_LEVEL.sqlViews)).toContain("k.s")
  expect(whyTooOld(cluster.state.schema, FEATURE_LEVEL.purgeProof)).toBeNull()
  const { ports, config } = cluster.node(1).parts
  expect(readStateFile(ports.disk, `${config.dataDirectory}/identity`)).toMatchObject({ formatVersion: 6 })
})
