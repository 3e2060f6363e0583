// A data centre checks its schema and roles at home when it cannot reach the leader (docs/internals/metadata.md). Times are
// simulated.
import { expect, test } from "vitest"
import { CONSISTENCY, ERROR_CODE } from "../../cql/errors.ts"
import type { PasswordSpec } from "../../node/security/password-job.ts"
import { OPEN } from "../../node/settings/security-settings.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientResult } from "../../simulation/cluster/simulated-client.ts"
import { LASTING_FAULTS, SLOW_LINK, setLinks } from "../simulated/lasting-faults.ts"
import { downgradeAll } from "../simulated/previous-release.ts"
import { forSeeds } from "../simulated/seeds.ts"

const [EAST, WEST] = [
  [1, 2, 3],
  [4, 5, 6],
]
const NAMES = ["east", "west", "north"]
const CREATE = "CREATE TABLE IF NOT EXISTS k.t (p int PRIMARY KEY, v int)"
const READ = "SELECT * FROM k.t WHERE p = 1"
const WRITE = "INSERT INTO k.t (p, v) VALUES (1, 1)"
const [GRANT, REVOKE] = ["GRANT ALL ON k.t TO u", "REVOKE ALL ON k.t FROM u"]
const UNAUTHORIZED = { code: ERROR_CODE.unauthorized }
const WAN = { delayMinMs: 40, delayMaxMs: 40 }
/** Less than a round trip between the data centres. */
const LOCAL_MS = 70

/** Replaces bcrypt, which reads the real clock. Every password then matches. */
const password = async ({ salt }: PasswordSpec): Promise<string> => salt.slice(0, 29).padEnd(60, ".")

async function start(seed = 1, centres = [EAST, WEST]) {
  const security = { ...OPEN, hasLogins: true, hasPermissions: true, superuserPassword: "first", hashRounds: 4 }
  const cluster = await SimulatedCluster.start({
    seed,
    nodes: centres.flat().length,
    warned: () => undefined,
    metadataLagMs: 2,
    simulation: { bodies: { password } },
    configure: (node) => ({
      dataCenter: NAMES[centres.findIndex((each) => each.includes(node))]!,
      tokensPerNode: 2,
      security,
    }),
  })
  const send = (role: string, text: string, node: number): Promise<ClientResult> => {
    const client = cluster.client(node)
    client.state.role = role
    return client.query(text, { consistency: CONSISTENCY.localOne })
  }
  const change = (text: string, node = 1): Promise<ClientResult> => cluster.wait(send("cassandra", text, node))
  const factors = centres.map(({ length }, at) => `'${NAMES[at]}': ${length}`).join(", ")
  await change(`CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', ${factors}}`)
  for (const text of [CREATE, "CREATE ROLE u WITH LOGIN = true AND PASSWORD = 'own'", GRANT]) await change(text)
  for (const own of centres) setLinks(cluster, own, centres.filter((other) => other !== own).flat(), WAN)
  await cluster.sleep(10_000)
  // `major` has three of the five voters.
  const isEastMajor = cluster.node(1).metadata.voters.filter((node) => EAST.includes(node)).length > 2
  const [major, minor] = isEastMajor ? [EAST, WEST] : [WEST, EAST]
  return { cluster, send, change, major, minor, minorName: isEastMajor ? "west" : "east" }
}
type Setup = Awaited<ReturnType<typeof start>>

async function moveLeaderTo({ cluster }: Setup, nodes: readonly number[]): Promise<void> {
  for (let left = 30; !nodes.includes(cluster.node(1).metadata.leader); left--) {
    expect(left).toBeGreaterThan(0)
    const { leader } = cluster.node(1).metadata
    cluster.kill(leader)
    await cluster.sleep(8000)
    await cluster.restart(leader)
    await cluster.sleep(8000)
  }
}

/** Sends every kind of local request through the nodes twice a second, and returns those that failed or were slow. */
async function troubledRequests(
  { cluster, send }: Setup,
  nodes: readonly number[],
  seconds: number,
): Promise<string[]> {
  const { clock } = cluster.simulation
  const requests: Record<string, (node: number) => Promise<unknown>> = {
    write: (node) => send("u", WRITE, node),
    login: (node) => cluster.node(node).parts.logins!.logIn("u", "own", "10.0.0.99:40000"),
    invalid: (node) => expect(send("u", "SELECT nothing FROM k.t", node)).rejects.toThrow("Undefined column"),
    "existing table": (node) => send("cassandra", CREATE, node).then(({ warnings }) => expect(warnings).toEqual([])),
    roles: (node) => send("cassandra", "LIST ROLES", node),
  }
  const troubled: string[] = []
  const running: Promise<unknown>[] = []
  for (let step = 0; step < 2 * seconds; step++) {
    for (const [name, request] of Object.entries(requests)) {
      const [node, begunMs] = [nodes[step % nodes.length]!, clock.monotonicMs()]
      const note = (what: unknown): number => troubled.push(`${name} through node ${node} in step ${step}: ${what}`)
      const check = (): unknown =>
        clock.monotonicMs() - begunMs > LOCAL_MS && note(`${clock.monotonicMs() - begunMs} ms`)
      running.push(request(node).then(check, note))
    }
    await cluster.sleep(500)
  }
  await cluster.wait(Promise.all(running))
  return troubled
}

const LINK_FAULTS: Readonly<Record<string, (setup: Setup) => unknown>> = {
  "is cut": ({ cluster }) => cluster.partition(EAST, WEST),
  "is cut in one direction": ({ cluster, major, minor }) =>
    minor.forEach((from) => major.forEach((to) => cluster.simulation.hub.cutOneWay(from, to))),
  "is slow": ({ cluster }) => setLinks(cluster, EAST, WEST, SLOW_LINK),
  "loses messages": ({ cluster }) => setLinks(cluster, EAST, WEST, { ...WAN, dropRate: 0.5 }),
}

test.for(Object.keys(LINK_FAULTS))("both data centres serve at local speed while the link %s", async (fault) => {
  const setup = await start()
  // The other data centre then elects a leader, whose first entry this one may hear of.
  await moveLeaderTo(setup, setup.minor)
  LINK_FAULTS[fault]!(setup)
  expect(await troubledRequests(setup, [...EAST, ...WEST], 20)).toEqual([])
})

test("a node that restarts in a data centre that is cut off serves at local speed", async () => {
  const setup = await start()
  const { cluster, minor } = setup
  cluster.partition(EAST, WEST)
  await cluster.sleep(10_000)
  cluster.kill(minor[0]!)
  await cluster.restart(minor[0]!)
  expect(await troubledRequests(setup, [minor[0]!], 6)).toEqual([])
})

test("a change warns at once of a data centre that is down, and of no single node", async () => {
  const setup = await start()
  const { cluster, change, major, minor, minorName } = setup
  const majorName = minorName === "east" ? "west" : "east"
  await change(`CREATE KEYSPACE own WITH replication = {'class': 'NetworkTopologyStrategy', '${majorName}': 3}`)
  await change("CREATE TABLE own.t (p int PRIMARY KEY)")
  const warningsOf = async (): Promise<string[][]> => {
    const all: string[][] = []
    for (const text of [REVOKE, GRANT, `ALTER TABLE k.t WITH comment = '${cluster.state.epoch}'`, "TRUNCATE own.t"]) {
      const begunMs = cluster.simulation.clock.monotonicMs()
      all.push([...(await change(text, major[0])).warnings])
      expect(cluster.simulation.clock.monotonicMs() - begunMs, text).toBeLessThan(1000)
    }
    return all
  }
  cluster.kill(minor[0]!)
  await cluster.sleep(15_000)
  expect((await warningsOf()).flat()).toEqual([])
  cluster.partition(major, minor)
  await cluster.sleep(15_000)
  for (const warnings of await warningsOf())
    expect(warnings).toEqual([expect.stringContaining(`Data centre ${minorName} has not applied this change`)])
})

test("a statement is not taken for done because its data centre has missed a change", async () => {
  const { cluster, change, major, minor, minorName } = await start()
  cluster.partition(major, minor)
  await cluster.sleep(15_000)
  await change("CREATE TABLE k.missed (p int PRIMARY KEY)", major[0])
  expect((await change("DROP TABLE IF EXISTS k.missed", minor[0])).warnings).toEqual([
    expect.stringContaining("could not fetch the newest schema"),
  ])
  for (let attempt = 0; attempt < 2; attempt++)
    expect((await change("DROP ROLE IF EXISTS u", major[0])).warnings).toEqual([expect.stringContaining(minorName)])
})

test("a node whose disk hangs does not serve under old grants, although its data centre answers", async () => {
  const setup = await start()
  const { cluster, send, change, major, minor } = setup
  await moveLeaderTo(setup, major)
  LASTING_FAULTS["hung disk"](cluster, minor[0]!)
  await change(REVOKE, major[0])
  cluster.partition(EAST, WEST)
  await cluster.sleep(10_000)
  await expect(cluster.wait(send("u", READ, minor[0]!))).rejects.toMatchObject({ code: ERROR_CODE.isBootstrapping })
  await expect(cluster.wait(send("u", READ, minor[1]!))).rejects.toMatchObject(UNAUTHORIZED)
})

test("a node that has lost the leader obeys a change as soon as it reaches its data centre", async () => {
  const setup = await start()
  const { cluster, send, change, major, minor } = setup
  const [lagging, ...neighbours] = minor as [number, ...number[]]
  await moveLeaderTo(setup, major)
  cluster.partition([lagging], [...major, ...neighbours])
  await cluster.sleep(10_000)
  await cluster.wait(send("u", READ, lagging))
  expect((await change(REVOKE, major[0])).warnings).toEqual([])
  // Only one neighbour is reachable, and the leader is not.
  cluster.partition(major, minor)
  cluster.simulation.hub.cut(lagging, neighbours[1]!)
  await cluster.simulation.run(() => cluster.node(lagging).liveness.isAlive(neighbours[0]!), { maxMs: 60_000 })
  await expect(cluster.wait(send("u", READ, lagging))).rejects.toMatchObject(UNAUTHORIZED)
})

test("a node that has lost the leader asks its data centre, whose heartbeats may be late", async () => {
  const setup = await start()
  const { cluster, send, change, major, minor } = setup
  const [lagging, ...neighbours] = minor as [number, ...number[]]
  const { hub } = cluster.simulation
  await moveLeaderTo(setup, major)
  cluster.partition(major, minor)
  await cluster.sleep(5000)
  await cluster.wait(send("u", READ, lagging))
  await cluster.sleep(5000)
  for (const node of neighbours) hub.setConditions(node, lagging, { ...hub.conditions, ...SLOW_LINK })
  cluster.partition([...major, ...neighbours])
  await cluster.simulation.run(() => neighbours.every((node) => cluster.node(major[0]!).liveness.isAlive(node)))
  expect((await change(REVOKE, major[0])).warnings).toEqual([])
  await expect(cluster.wait(send("u", READ, lagging))).rejects.toMatchObject(UNAUTHORIZED)
})

test("until the cluster is upgraded, a node without a lease waits for the leader", async () => {
  const setup = await start()
  await downgradeAll(setup.cluster)
  await moveLeaderTo(setup, setup.major)
  setup.cluster.partition(EAST, WEST)
  expect(await troubledRequests(setup, setup.minor, 6)).not.toEqual([])
})

/** Starts two or three data centres, of which the third may have a single node. */
async function startDrawn(seed: number) {
  const random = new SimulatedRandom(`centre leases ${seed}`)
  const centres = [EAST, WEST, ...[[], [[7]], [[7, 8, 9]]][seed % 3]!]
  const setup = await start(seed, centres)
  const { hub } = setup.cluster.simulation
  /** Gives each direction between two data centres a new state. */
  const disturb = (): void => {
    for (const own of centres) {
      for (const other of centres.filter((each) => each !== own)) {
        const kind = random.below(5)
        const conditions = { ...hub.conditions, ...WAN, ...[{}, {}, {}, SLOW_LINK, { dropRate: 0.4 }][kind] }
        for (const from of own) {
          for (const to of other) {
            hub.setConditions(from, to, conditions)
            hub.cutOneWay(from, to, kind === 0)
          }
        }
      }
    }
  }
  return { ...setup, random, centres, disturb }
}

forSeeds("no fault between data centres fails or delays a local request", { all: 40, sample: [1, 2] }, async (seed) => {
  const setup = await startDrawn(seed)
  const { cluster, random, centres, disturb } = setup
  const { clock } = cluster.simulation
  const flap = (): void => {
    disturb()
    clock.after(random.below(2) === 0 ? 50 + random.below(450) : random.below(8000), flap)
  }
  flap()
  expect(await troubledRequests(setup, centres.flat(), 40)).toEqual([])
})

forSeeds(
  "a node that reaches its data centre obeys a change without a warning",
  { all: 40, sample: [1, 2] },
  async (seed) => {
    const { cluster, send, change, random, centres, disturb } = await startDrawn(seed)
    const { hub } = cluster.simulation
    const nodes = centres.flat()
    for (let round = 0; round < 6; round++) {
      // One node misses the change, and afterwards reaches only its neighbours.
      const home = centres[random.below(centres.length)]!
      const lagging = home[random.below(home.length)]!
      const others = nodes.filter((node) => node !== lagging)
      const coordinator = others[random.below(others.length)]!
      cluster.partition([lagging], others)
      await cluster.sleep(6000 + random.below(6000))
      await cluster.wait(send("u", READ, lagging).catch(() => undefined))
      const { warnings } = await change(REVOKE, coordinator)
      expect(warnings.length > 0, "only a data centre of one node has missed the change").toBe(home.length === 1)
      disturb()
      cluster.partition([lagging], others)
      for (const neighbour of home.filter((node) => node !== lagging)) cluster.partition([lagging, neighbour])
      const { liveness } = cluster.node(lagging)
      await cluster.simulation.run(
        () => home.length === 1 || home.some((node) => node !== lagging && liveness.isAlive(node)),
      )
      const obeying = nodes.filter((node) => node !== lagging || warnings.length === 0)
      const reads = obeying.map((node) =>
        send("u", READ, node).then(
          () => `node ${node} read`,
          ({ code }) => code,
        ),
      )
      expect(new Set(await cluster.wait(Promise.all(reads)))).toEqual(new Set([ERROR_CODE.unauthorized]))
      hub.heal()
      for (const own of centres)
        setLinks(
          cluster,
          own,
          nodes.filter((node) => !own.includes(node)),
          WAN,
        )
      await cluster.sleep(20_000)
      await change(GRANT)
    }
  },
)
