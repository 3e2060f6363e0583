// Three containers on a private network, with the settings of docker/compose.yaml and no test hooks in the nodes. A
// node is partitioned below TCP: on both sides, the ARP entry for the peer points to an unused MAC address. Frames then
// vanish silently, while the test's own connections through the host keep working.
import { readFileSync } from "node:fs"
import { join, resolve } from "node:path"
import { Client, policies, types } from "cassandra-driver"
import {
  GenericContainer,
  Network,
  type StartedNetwork,
  type StartedTestContainer,
  Wait,
  getContainerRuntimeClient,
} from "testcontainers"
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest"
import { parse } from "yaml"
import { IMAGE } from "./image.ts"
import { type Rows, checkViews, readAll } from "../processes/view-check.ts"

const ROOT = resolve(import.meta.dirname, "../..")
const NODES = [0, 1, 2] as const
const UNUSED_MAC = "02:00:00:00:00:01"
const WAIT_OPTIONS = { timeout: 40_000, interval: 100 }
const { all, one, quorum } = types.consistencies

let network: StartedNetwork
let containers: readonly StartedTestContainer[] = []
/** The output of each node, by service name. */
const logs = new Map<string, string>()
const clients: Client[] = []

interface Compose {
  readonly services: Readonly<Record<string, { readonly environment: Record<string, string> }>>
}

beforeAll(async () => {
  network = await new Network().start()
  // As Compose does, replace each unset variable with its default.
  const withDefaults = (_key: unknown, value: unknown): unknown =>
    typeof value === "string" ? value.replaceAll(/\$\{\w+:-([^}]*)\}/g, "$1") : value
  const text = readFileSync(join(ROOT, "docker/compose.yaml"), "utf8")
  const { services } = parse(text, withDefaults, { merge: true }) as Compose
  containers = await Promise.all(
    Object.entries(services).map(([name, { environment }]) =>
      new GenericContainer(IMAGE)
        .withNetwork(network)
        .withNetworkAliases(name)
        .withEnvironment(environment)
        // These are all the ports that the image exposes. Podman lists each of them as a port to bind.
        .withExposedPorts(7000, 9042)
        .withAddedCapabilities("NET_ADMIN")
        .withLogConsumer((stream) =>
          stream.on("data", (piece) => logs.set(name, (logs.get(name) ?? "") + String(piece))),
        )
        .withWaitStrategy(Wait.forSuccessfulCommand("node /opt/belvedere/docker/ready.mjs"))
        // The DNS service of a new network may not respond for half a minute.
        .withStartupTimeout(180_000)
        .start(),
    ),
  )
  expect(containers.length).toBe(NODES.length)
})

afterEach(({ task }) => {
  if (task.result?.state === "fail") printLogs()
  return closeClients()
})

// Remove containers by network, to include those that never became ready. Nothing else would remove them.
afterAll(async () => {
  if (network === undefined) return
  if (containers.length === 0) printLogs()
  const { container: engine } = await getContainerRuntimeClient()
  const mine = (await engine.list()).filter((info) => info.NetworkSettings.Networks[network.getName()] !== undefined)
  await Promise.all(mine.map(({ Id }) => engine.getById(Id).remove({ force: true, v: true })))
  await network.stop()
})

/** A session that talks to this node only. */
async function connect(node: number): Promise<Client> {
  const container = started(node)
  const contactPoint = `${container.getHost() === "localhost" ? "127.0.0.1" : container.getHost()}:${container.getMappedPort(9042)}`
  const client = new Client({
    contactPoints: [contactPoint],
    localDataCenter: "datacenter1",
    policies: {
      loadBalancing: new policies.loadBalancing.AllowListPolicy(new policies.loadBalancing.RoundRobinPolicy(), [
        contactPoint,
      ]),
      retry: new policies.retry.FallthroughRetryPolicy(),
    },
    queryOptions: { consistency: quorum, prepare: true },
  })
  clients.push(client)
  await client.connect()
  return client
}

function printLogs(): void {
  for (const [name, text] of logs) console.log(`--- ${name}\n${text}`)
}

async function closeClients(): Promise<void> {
  await Promise.all(clients.splice(0).map((client) => client.shutdown()))
}

function started(node: number): StartedTestContainer {
  return containers[node] as StartedTestContainer
}

function addressOf(node: number): string {
  return started(node).getIpAddress(network.getName())
}

/** Blackholes ("replace") or restores ("del") the ARP entry that `node` has for `peer`. */
async function neighbour(node: number, verb: "replace" | "del", peer: number): Promise<void> {
  const device = `$(ip -o -4 addr show to ${addressOf(node)} | awk '{ print $2 }')`
  const entry = verb === "replace" ? `lladdr ${UNUSED_MAC} nud permanent` : ""
  const { exitCode, output } = await started(node).exec(
    ["sh", "-c", `ip neigh ${verb} ${addressOf(peer)} ${entry} dev ${device}`],
    { user: "root" },
  )
  if (exitCode !== 0) throw new Error(`ip neigh on node ${node}: ${output}`)
}

/** Partitions a node from the other two ("replace"), or heals the partition ("del"). */
async function links(node: number, verb: "replace" | "del"): Promise<void> {
  const others = NODES.filter((other) => other !== node)
  await Promise.all(others.flatMap((other) => [neighbour(node, verb, other), neighbour(other, verb, node)]))
}

/** The fields of an Unavailable error: the coordinator sees too few live replicas to attempt the request. */
function unavailableError(required: number, alive: number): Record<string, number> {
  return { code: types.responseErrorCodes.unavailableException, required, alive }
}

async function baseRows(client: Client): Promise<Rows> {
  return readAll(client, "SELECT id, a, b FROM ks.t", ["id"])
}

/** Waits until every node returns the same base rows at ALL and the view matches the base table. Returns those rows. */
async function agreed(): Promise<Rows> {
  let first: Rows | null = null
  for (const node of NODES) {
    const client = await connect(node)
    const rows = await vi.waitFor(() => baseRows(client), WAIT_OPTIONS)
    first ??= rows
    expect(rows).toEqual(first)
    await vi.waitFor(async () => {
      expect(await checkViews(client, "ks.t", [{ name: "ks.by_a", column: "a", selected: ["b"] }])).toEqual([])
    }, WAIT_OPTIONS)
  }
  return first as Rows
}

test("the image includes the native compression package", async () => {
  const program =
    'import { lz4Compress } from "/opt/belvedere/dist/runtime/pure.js"; process.stdout.write(lz4Compress(Buffer.alloc(1000)).length < 100 ? "smaller" : "larger")'
  expect(await started(0).exec(["node", "--input-type=module", "--eval", program])).toMatchObject({
    exitCode: 0,
    output: "smaller",
  })
})

test("a partitioned node rejects QUORUM while the others serve it; after healing, reads at ALL agree and the view is correct", async () => {
  const majority = await connect(0)
  const minority = await connect(2)
  await majority.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await majority.execute("CREATE TABLE ks.t (id int PRIMARY KEY, a int, b text)")
  await majority.execute(
    "CREATE MATERIALIZED VIEW ks.by_a AS SELECT * FROM ks.t WHERE a IS NOT NULL AND id IS NOT NULL PRIMARY KEY (a, id)",
  )
  for (let id = 0; id < 100; id++)
    await majority.execute("INSERT INTO ks.t (id, a, b) VALUES (?, ?, ?)", [id, id % 5, `v${id}`], { consistency: all })

  await links(2, "replace")
  // None of these writes may fail: the other two replicas form a quorum even before the partition is detected.
  for (let id = 10; id < 60; id++)
    await majority.execute("UPDATE ks.t SET a = ?, b = 'moved' WHERE id = ?", [id % 7, id])
  for (let id = 50; id < 60; id++) await majority.execute("DELETE FROM ks.t WHERE id = ?", [id])
  const refused = "INSERT INTO ks.t (id, a) VALUES (1000, 1)"
  await vi.waitFor(() => expect(minority.execute(refused)).rejects.toMatchObject(unavailableError(2, 1)), WAIT_OPTIONS)
  await expect(minority.execute("SELECT a FROM ks.t WHERE id = 1")).rejects.toMatchObject(unavailableError(2, 1))
  await vi.waitFor(
    () =>
      expect(majority.execute("SELECT a FROM ks.t WHERE id = 1", [], { consistency: all })).rejects.toMatchObject(
        unavailableError(3, 2),
      ),
    WAIT_OPTIONS,
  )
  // Change view keys on the minority side that the majority side has changed too.
  for (let id = 0; id < 25; id++)
    await minority.execute("UPDATE ks.t SET a = 100 WHERE id = ?", [id], { consistency: one })

  await links(2, "del")
  const rows = await agreed()
  expect(rows.get(JSON.stringify(["20"]))).toBe(
    JSON.stringify([
      ["a", "100"],
      ["b", "moved"],
    ]),
  )
  expect(rows.get(JSON.stringify(["30"]))).toBe(
    JSON.stringify([
      ["a", "2"],
      ["b", "moved"],
    ]),
  )
  expect(rows.has(JSON.stringify(["55"]))).toBe(false)
})

test("containers keep their data when killed and restarted (the seed, then all at once), even at new addresses", async () => {
  const client = await connect(1)
  for (let id = 2000; id < 2100; id++)
    await client.execute("INSERT INTO ks.t (id, a, b) VALUES (?, ?, 'kept')", [id, id % 11])
  const before = await agreed()
  await closeClients()
  // Without a grace period this is kill -9.
  await started(0).restart({ timeout: 0 })
  expect(await agreed()).toEqual(before)
  await closeClients()
  await Promise.all(containers.map((container) => container.restart({ timeout: 0 })))
  expect(await agreed()).toEqual(before)
})
