// Rolling upgrades of three real nodes to this release, under load.
import { readFileSync, readdirSync, statSync } from "node:fs"
import { join } from "node:path"
import { crc32 } from "node:zlib"
import { expect, test } from "vitest"
import { PREVIOUS_RELEASE, RELEASE, RELEASE_NAMES } from "../../coordinator/cluster/release.ts"
import { LAUNCHER } from "../processes/launcher.ts"
import { createChangingViews, createShortcutReads } from "./mixed-views.ts"
import { POLL_OPTIONS, RealNodes } from "./real-nodes.ts"

const [TOO_OLD, PREVIOUS, OWN] = [PREVIOUS_RELEASE - 1, PREVIOUS_RELEASE, RELEASE].map((each) => RELEASE_NAMES[each]!)
const UPGRADED = `The cluster is upgraded to ${OWN}`

test("no request fails; DDL, conditional updates, repair and range movements work beside the previous release", async () => {
  const nodes = new RealNodes()
  const { client } = nodes
  const previous = nodes.install(PREVIOUS)
  await nodes.begin(previous)
  await client.execute("CREATE TABLE ks.orders (id int PRIMARY KEY, shop int)")
  for (const id of [1, 2]) await client.execute(`INSERT INTO ks.orders (id, shop) VALUES (${id}, 7)`)
  const checkShortcutReads = await createShortcutReads(client)
  const checkChangingViews = await createChangingViews(client)
  const endLoad = nodes.startLoad()
  for (const index of [0, 1, 2]) {
    await nodes.roll(index, LAUNCHER)
    for (const [place, host] of client.hosts.values().entries()) {
      await client.execute(`CREATE TABLE ks.t${index}_${place} (k int PRIMARY KEY)`, [], { host })
      const insert = await client.execute(`INSERT INTO ks.t${index}_0 (k) VALUES (1) IF NOT EXISTS`, [], { host })
      expect(insert.wasApplied()).toBe(place === 0)
    }
    await checkShortcutReads()
    await checkChangingViews()
    const newView = "CREATE MATERIALIZED VIEW ks.later AS SELECT count(*) FROM ks.orders GROUP BY shop"
    expect(await client.execute(newView, [], { host: nodes.hostOf(index) }).then(() => "created", String)).toContain(
      index < 2 ? `requires every node to be upgraded: ${nodes.addressOf(index + 1)}:7000` : "created",
    )
    await nodes.nodetool(1, "repair", "--full", "ks", "t")
    if (index === 0) {
      await nodes.start(3, LAUNCHER)
      await nodes.nodetool(3, "decommission")
    }
    if (index === 1) {
      await nodes.roll(0, previous)
      await checkShortcutReads()
      await checkChangingViews()
      await nodes.roll(0, LAUNCHER)
    }
  }
  await client.execute("WAIT FOR VIEW ks.later USING TIMEOUT 80s", [], { readTimeout: 90_000 })
  for (const host of client.hosts.values()) {
    const { rows } = await client.execute("SELECT count FROM ks.later", [], { host })
    expect(rows.map((row) => Number(row.get(0)))).toEqual([2])
  }
  await endLoad()
  await nodes.expectRows()
})

test("with logins, the nodes roll under load, and go back only before the last", async () => {
  const nodes = new RealNodes("--authenticator", "PasswordAuthenticator", "--default-superuser")
  const previous = nodes.install(PREVIOUS)
  await nodes.begin(previous)
  const endLoad = nodes.startLoad()
  for (const index of [0, 1]) await nodes.roll(index, LAUNCHER)
  await nodes.client.execute("CREATE TABLE ks.more (k int PRIMARY KEY) WITH default_time_to_live = 86400")
  await nodes.client.execute("INSERT INTO ks.more (k) VALUES (1)")
  await nodes.client.execute("CREATE ROLE reader", [], { host: nodes.hostOf(0) })
  await nodes.client.execute("GRANT SELECT ON ks.more TO reader", [], { host: nodes.hostOf(0) })
  for (const verb of ["flush", "compact", "snapshot"]) await nodes.nodetool(0, verb, "ks")
  for (const index of [0, 1]) await nodes.roll(index, previous)
  expect((await nodes.client.execute("SELECT k FROM ks.more", [], { host: nodes.hostOf(0) })).rowLength).toBe(1)
  for (const host of nodes.client.hosts.values())
    expect((await nodes.client.execute("LIST ALL PERMISSIONS OF reader", [], { host })).rowLength).toBe(1)

  for (const index of [2, 1]) await nodes.roll(index, LAUNCHER)
  expect(nodes.logs.join()).not.toContain(UPGRADED)
  await nodes.roll(0, LAUNCHER)
  await expect.poll(() => nodes.logs.map((log) => log.includes(UPGRADED)), POLL_OPTIONS).toEqual([true, true, true])
  await expect(nodes.roll(1, previous)).rejects.toThrow("was written by a newer release")
  await nodes.start(1, LAUNCHER)
  await endLoad()
  await nodes.expectRows()
})

test("an older cluster with logins and no secret upgrades without new options, and ends protected", async () => {
  const nodes = new RealNodes("--authenticator", "PasswordAuthenticator", "--default-superuser")
  await nodes.begin(nodes.install("0.8.0"))
  await Promise.all([0, 1, 2].map((index) => nodes.stop(index)))
  await Promise.all([0, 1, 2].map((index) => nodes.start(index, LAUNCHER)))
  await nodes.untilAllUp()
  const endLoad = nodes.startLoad()
  const isProtected = (): boolean[] => nodes.logs.map((log) => log.includes("Other nodes now need the cluster secret"))
  await expect.poll(isProtected, POLL_OPTIONS).toEqual([true, true, true])
  await expect(nodes.start(3, LAUNCHER)).rejects.toThrow("requires the cluster secret")
  for (const index of [0, 1, 2])
    expect((await fetch(`http://${nodes.addressOf(index)}:7199/activity`)).status).toBe(403)
  await nodes.roll(1, LAUNCHER)
  await nodes.start(3, LAUNCHER, "--cluster-secret-file", join(nodes.directoryOf(2), "cluster-secret"))
  await endLoad()
  await nodes.expectRows()
})

test("beside an older release, a node exits before it writes anything, and the cluster upgrades once it is stopped", async () => {
  const nodes = new RealNodes()
  const old = nodes.install(TOO_OLD)
  await nodes.begin(old)
  const endLoad = nodes.startLoad()
  await nodes.nodetool(0, "drain")
  await nodes.stop(0)
  const before = checksumsIn(nodes.directoryOf(0))
  // The node is its own only seed, so it must ask the members.
  await expect(nodes.start(0, LAUNCHER)).rejects.toThrow(
    `:7000 runs a release before ${PREVIOUS}, and a rolling upgrade to ${OWN} must start from ${PREVIOUS}. The data ` +
      `directory is unchanged. Either stop all nodes and then start them on ${OWN}, or upgrade all nodes to ${PREVIOUS} first`,
  )
  expect(checksumsIn(nodes.directoryOf(0))).toEqual(before)
  await nodes.start(0, old)
  await nodes.untilAllUp()
  await endLoad()

  await Promise.all([0, 1, 2].map((index) => nodes.stop(index)))
  await Promise.all([0, 1].map((index) => nodes.start(index, LAUNCHER)))
  // A node that has migrated its directory keeps running beside an old one.
  await nodes.start(2, old)
  await expect.poll(() => nodes.logs[0], POLL_OPTIONS).toContain("a release too old for a rolling upgrade")
  await nodes.stop(2)
  await nodes.start(2, LAUNCHER)
  await expect.poll(() => nodes.logs.map((log) => log.includes(UPGRADED)), POLL_OPTIONS).toEqual([true, true, true])
  await nodes.untilAllUp()
  await nodes.expectRows()
})

test("a node exits before it writes anything if its cluster has not finished the upgrade to the previous release", async () => {
  const nodes = new RealNodes()
  await nodes.begin(nodes.install(TOO_OLD))
  await Promise.all([0, 1, 2].map((index) => nodes.stop(index)))
  // The third node may return on its release, and would then misread what this release logs.
  const previous = nodes.install(PREVIOUS)
  await Promise.all([0, 1].map((index) => nodes.start(index, previous)))
  await nodes.stop(0)
  const before = checksumsIn(nodes.directoryOf(0))
  await expect(nodes.start(0, LAUNCHER)).rejects.toThrow(`this node has not finished the upgrade to ${PREVIOUS}`)
  expect(checksumsIn(nodes.directoryOf(0))).toEqual(before)
})

function checksumsIn(directory: string): Record<string, number> {
  const paths = readdirSync(directory, { recursive: true, encoding: "utf8" }).map((name) => join(directory, name))
  return Object.fromEntries(paths.map((path) => [path, statSync(path).isFile() ? crc32(readFileSync(path)) : 0]))
}
