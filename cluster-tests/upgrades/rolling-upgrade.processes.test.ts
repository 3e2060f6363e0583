// A rolling upgrade of three nodes from an earlier release to this one, under load. Needs the git history.
//
//   UPGRADE_FROM=0.2.0 npx vitest run cluster-tests/upgrades/rolling-upgrade.processes.test.ts
import { type ChildProcess, execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import { existsSync, readFileSync, symlinkSync } from "node:fs"
import { join, resolve } from "node:path"
import { Client, types } from "cassandra-driver"
import { expect, onTestFailed, onTestFinished, test } from "vitest"
import { OWN_FEATURE_LEVEL } from "../../coordinator/cluster/features.ts"
import { addressAfter } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS, LONG_TIMEOUTS } from "../processes/cluster.ts"
import { LAUNCHER, belvedere, temporaryDirectory } from "../processes/launcher.ts"
import { sampled } from "../tiers/sample.ts"
import { createChangingViews, createShortcutReads } from "./mixed-views.ts"
import { throttle } from "../processes/throttle.ts"

/** The version or commit to upgrade from. The default is the previous release. */
const EARLIER = commitOf(process.env["UPGRADE_FROM"] ?? "0.7.0")
const POLL_OPTIONS = { timeout: 120_000, interval: 200 }

/** Looks a version up in the upgrade guide's table of releases. Any other name is returned unchanged. */
function commitOf(name: string): string {
  const guide = readFileSync(new URL("../../docs/operations/upgrades.md", import.meta.url), "utf8")
  return [...guide.matchAll(/^\| ([\d.]+) \| (\w+) \|/gm)].find(([, version]) => version === name)?.[2] ?? name
}

/** Returns a function that records a step. A failed test prints the steps, since a timeout has no useful stack. */
function recordSteps(): (name: string) => void {
  const begunMs = performance.now()
  const steps: string[] = []
  onTestFailed(() => console.error(steps.join("\n")))
  return (name) => void steps.push(`${Math.round((performance.now() - begunMs) / 1000)} s: ${name}`)
}

function dependenciesOf(checkout: string): string {
  return JSON.stringify(JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")).dependencies)
}

/** Installs the earlier commit into `directory`, and returns the path of its launcher. */
function installEarlier(directory: string): string {
  execFileSync("git", ["archive", "--prefix=earlier/", "--output", join(directory, "earlier.tar"), EARLIER])
  execFileSync("tar", ["xf", "earlier.tar"], { cwd: directory })
  const earlier = join(directory, "earlier")
  // The link is above the checkout, so that each release caches its own bundle.
  if (dependenciesOf(earlier) === dependenciesOf("."))
    symlinkSync(resolve("node_modules"), join(directory, "node_modules"))
  else execFileSync("npm", ["ci", "--ignore-scripts", "--prefer-offline"], { cwd: earlier, stdio: "pipe" })
  return join(directory, "earlier/node/launch.mjs")
}

/** Releases before 0.3.0 have no feature levels. */
async function featureLevelOf(launcher: string): Promise<number> {
  const file = join(launcher, "../../coordinator/cluster/features.ts")
  return existsSync(file) ? (await import(file)).OWN_FEATURE_LEVEL : 0
}

test("no request fails; DDL, conditional updates, repair and range movements work in a mixed-version cluster", async () => {
  const step = recordSteps()
  const directory = temporaryDirectory()
  const nodes: ChildProcess[] = []
  const client = new Client({
    contactPoints: [FIRST_ADDRESS],
    localDataCenter: "datacenter1",
    socketOptions: sampled({ readTimeout: 90_000 }, {}),
    queryOptions: { consistency: types.consistencies.quorum, isIdempotent: true, fetchSize: 1_000_000 },
  })
  const stop = async (node: ChildProcess): Promise<unknown> => node.kill("SIGTERM") && once(node, "exit")
  onTestFinished(() =>
    client
      .shutdown()
      .then(() => Promise.all(nodes.map(stop)))
      .then(directory.remove),
  )
  const start = async (index: number, launcher: string, ...more: string[]): Promise<void> => {
    step(`starting node ${index}`)
    const address = addressAfter(FIRST_ADDRESS, index)
    const args = [
      "node",
      "--data",
      join(directory.path, address),
      "--address",
      address,
      "--admin-address",
      address,
      "--seeds",
      `${FIRST_ADDRESS}:7000`,
      // The full run also fails if a request stalls, which needs an idle machine.
      ...sampled(LONG_TIMEOUTS, []),
      ...more,
    ]
    const node = (nodes[index] = spawn(process.execPath, [launcher, ...args], {
      stdio: ["ignore", "ignore", "inherit", "ipc"],
    }))
    await Promise.race([once(node, "message"), once(node, "exit")])
    expect(node.exitCode).toBeNull()
    step(`started node ${index}`)
  }
  const nodetool = async (index: number, ...args: string[]): Promise<void> => {
    step(`nodetool ${args.join(" ")} on node ${index}`)
    expect(await belvedere("nodetool", "-h", addressAfter(FIRST_ADDRESS, index), ...args)).toMatchObject({
      code: 0,
      error: "",
    })
    step("nodetool ended")
  }
  step("installing the earlier release")
  const earlier = installEarlier(directory.path)
  const earlierLevel = await featureLevelOf(earlier)
  await start(0, earlier, "--begin")
  for (const index of [1, 2]) await start(index, earlier)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await client.execute("CREATE TABLE ks.t (k int PRIMARY KEY, v int)")
  await client.execute(
    "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)",
  )
  // Release 0.2.0 ignores the condition; once all nodes are upgraded, the view is rebuilt.
  await client.execute("CREATE TABLE ks.orders (id int PRIMARY KEY, shop int, shipped int)")
  await client.execute(
    "CREATE MATERIALIZED VIEW ks.sent AS SELECT count(*) FROM ks.orders WHERE shipped IS NOT NULL " +
      "GROUP BY shop WITH synchronous_updates = true",
  )
  await client.execute("INSERT INTO ks.orders (id, shop, shipped) VALUES (1, 7, 1)")
  await client.execute("INSERT INTO ks.orders (id, shop) VALUES (2, 7)")
  const sent = async (): Promise<number> => Number((await client.execute("SELECT count FROM ks.sent")).first()["count"])
  const sentBefore = await sent()
  if (EARLIER === commitOf("0.2.0")) expect(sentBefore).toBe(2)
  const checkShortcutReads = await createShortcutReads(client)
  const checkChangingViews = await createChangingViews(client, earlierLevel)

  const failures: string[] = []
  let count = 0
  let isDone = false
  const load = Array.from({ length: 2 }, async () => {
    while (!isDone && failures.length < 20) {
      await throttle(50)
      const k = count++
      await client
        .execute("INSERT INTO ks.t (k, v) VALUES (?, ?)", [k, k], { prepare: true })
        .then(async () =>
          expect((await client.execute("SELECT v FROM ks.t WHERE k = ?", [k], { prepare: true })).first()["v"]).toBe(k),
        )
        .catch((error: unknown) => failures.push(String(error)))
    }
  })
  for (const index of [0, 1, 2]) {
    expect(await sent()).toBe(sentBefore)
    await nodetool(index, "drain")
    await stop(nodes[index]!)
    await start(index, LAUNCHER)
    // The driver forgets the fourth node a second after it has left.
    await expect.poll(() => client.hosts.values().map((host) => host.isUp()), POLL_OPTIONS).toEqual([true, true, true])
    for (const [place, host] of client.hosts.values().entries()) {
      await client.execute(`CREATE TABLE ks.t${index}_${place} (k int PRIMARY KEY)`, [], { host })
      expect(
        (await client.execute(`INSERT INTO ks.t${index}_0 (k) VALUES (1) IF NOT EXISTS`, [], { host })).wasApplied(),
      ).toBe(place === 0)
    }
    step("reading the views and the index")
    await checkShortcutReads()
    await checkChangingViews()
    const host = client.hosts.get(`${addressAfter(FIRST_ADDRESS, index)}:9042`)
    const newView = `CREATE MATERIALIZED VIEW ks.later${index} AS SELECT count(*) FROM ks.orders GROUP BY shop`
    const isRefused = index < 2 && earlierLevel < OWN_FEATURE_LEVEL
    expect(await client.execute(newView, [], { host }).then(() => "created", String)).toContain(
      isRefused ? `requires every node to be upgraded: ${addressAfter(FIRST_ADDRESS, index + 1)}:7000` : "created",
    )
    if (!isRefused) {
      await client.execute(`WAIT FOR VIEW ks.later${index} USING TIMEOUT 80s`, [], { readTimeout: 90_000 })
      for (const reader of client.hosts.values()) {
        const { rows } = await client.execute(`SELECT count FROM ks.later${index}`, [], { host: reader })
        expect(rows.map((row) => Number(row.get(0)))).toEqual([2])
      }
    }
    await nodetool(1, "repair", "--full", "ks", "t")
    if (index > 0) continue
    await start(3, LAUNCHER)
    await nodetool(3, "decommission")
  }
  isDone = true
  await Promise.all(load)
  console.log(`reported: ${2 * count} requests during a rolling upgrade from ${EARLIER}, ${failures.length} failed`)
  expect(failures).toEqual([])
  await expect.poll(sent, POLL_OPTIONS).toBe(1)
  for (const table of ["t", "by_v"])
    await expect
      .poll(async () => (await client.execute(`SELECT k FROM ks.${table}`)).rowLength, POLL_OPTIONS)
      .toBe(count)
})
