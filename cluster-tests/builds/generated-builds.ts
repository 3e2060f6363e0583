// The build workload (docs/internals/simulation.md). Each round creates a view and an index on a table whose replicas may
// differ, and has an event while they are built. Then every replica must show what a model of the writes expects.
import { resize, restart, start } from "../recovery/generated/processes.ts"
import type { Site } from "../recovery/generated/site.ts"
import { onSomeNodes, repair } from "../recovery/generated/verbs.ts"
import { BuiltRows, VALUES } from "./built-rows.ts"

/** Each has a query of the view, and the same result computed from the table's rows (p, c, a). */
const VIEWS: readonly (readonly [string, string, (rows: number[][]) => number[][]])[] = [
  ["SELECT * FROM ks.t WHERE a IS NOT NULL PRIMARY KEY (a, p, c)", "p, c, a", (rows) => rows],
  ["SELECT p, c, a FROM ks.t WHERE a IS NOT NULL PRIMARY KEY (p, a, c)", "p, c, a", (rows) => rows],
  ["SELECT * FROM ks.t WHERE a > 1 PRIMARY KEY (c, p)", "p, c, a", (rows) => rows.filter(([, , a]) => a! > 1)],
  [
    "SELECT a, count(*) AS n FROM ks.t WHERE a IS NOT NULL GROUP BY a",
    "a, n",
    (rows) => [...Map.groupBy(rows, ([, , a]) => a!)].map(([a, group]) => [a, group.length]),
  ],
]

interface Round {
  readonly site: Site
  readonly rows: BuiltRows
  readonly sorts: SlowSorts
  readonly purges: boolean
}

const EVENTS: Readonly<Record<string, (round: Round) => Promise<void>>> = {
  writes: ({ rows }) => rows.write(15),
  "a crash": async ({ site, rows }) => {
    const machine = site.anyNode()
    if (site.oneIn(2)) return restart(site, machine, site.pick(["kill", "stop"] as const), () => rows.write(4))
    await site.clock.sleep(1)
    site.fleet.kill(machine, "powerLoss")
    await rows.write(4)
    if ((await start(site, machine)) !== null) site.fail(`${machine.name} does not start after a power loss`)
  },
  "a node is cut off": async ({ site, rows }) => {
    const machine = site.anyNode()
    site.fleet.setCutOff(machine, true)
    await rows.write(4)
    await site.clock.sleep(site.pick([100, 3000, 12_000]))
    site.fleet.setCutOff(machine, false)
  },
  "a full disk": async ({ site, rows }) => {
    const machine = site.anyNode()
    const disk = site.fleet.diskOf(machine)
    disk.capacityBytes = disk.usedBytes + site.random.below(site.pick([100, 4000, 30_000]))
    await rows.write(3)
    await site.clock.sleep(site.pick([100, 3000]))
    disk.capacityBytes = null
    if (!site.fleet.serving.includes(machine)) await restart(site, machine, "kill")
  },
  TRUNCATE: ({ rows }) => rows.truncate().then(() => rows.write(5)),
  "a range movement": async ({ site, rows }) => void (await Promise.all([resize(site), rows.write(5)])),
  "a purge": purge,
}

/** If `purges` is true, every round has the event "a purge", and also rows that have expired before its build. */
export async function buildUnderFaults(site: Site, purges = false): Promise<void> {
  const rows = new BuiltRows(site)
  await rows.create()
  for (let left = 2; left > 0; left--) {
    await rows.write(25)
    await onSomeNodes(site, "flush")
    if (site.oneIn(3)) await restart(site, site.anyNode(), "kill", () => rows.write(5))
    if (purges) await expireAndDelete(site, rows)
    const [[query, columns, expected], name] = [site.pick(VIEWS), purges ? "a purge" : site.pick(Object.keys(EVENTS))]
    const sorts = new SlowSorts(site, name === "a purge")
    await rows.cql(`CREATE MATERIALIZED VIEW IF NOT EXISTS ks.v AS ${query} WITH gc_grace_seconds = 60`)
    await rows.cql(`CREATE INDEX IF NOT EXISTS i ON ks.t (${site.pick(["a", "a", "s"])})`)
    await site.clock.sleep(site.random.below(site.pick([5, 50, 500])))
    site.note(name.toUpperCase())
    await EVENTS[name]!({ site, rows, sorts, purges })
    sorts.release()
    await untilBuilt(site)
    await check(site, rows, `SELECT ${columns} FROM ks.v`, expected(rows.all))
    for (const statement of ["DROP MATERIALIZED VIEW IF EXISTS ks.v", "DROP INDEX IF EXISTS ks.i"])
      await rows.cql(statement)
  }
}

/** Leaves dead data that has no view updates, and that a replica may lack or the others may already purge. */
async function expireAndDelete(site: Site, rows: BuiltRows): Promise<void> {
  const kill = (): Promise<void> => rows.write(5).then(() => rows.expireSome())
  await (site.oneIn(2) ? restart(site, site.anyNode(), "kill", kill) : kill())
  site.fleet.cluster.simulation.scheduler.jump(site.pick([5e6, 150e6]))
  await site.until(() => site.isAvailable && site.fleet.cluster.isStable)
  if (site.oneIn(2)) await site.refusal(repair(site, site.anyNode(), { keyspace: "ks", full: "" }))
  await onSomeNodes(site, "flush")
}

/** Makes the sorts of runs take a while. If `holds` is true, those of one node wait for `release`. */
class SlowSorts {
  readonly #released = Promise.withResolvers<void>()
  readonly #undo: (() => void)[] = []

  constructor(site: Site, holds: boolean) {
    const [held, maxMs] = [holds ? site.anyNode() : null, site.pick([1, 30, 300])]
    for (const machine of site.fleet.serving) {
      const [{ builds }, { clock }] = [site.fleet.cluster.node(machine.id).store, machine]
      const { sorter } = builds
      this.#undo.push(() => void (builds.sorter = sorter))
      builds.sorter = (table) => {
        const opened = sorter(table)
        const { sort } = opened
        opened.sort = async (ends) => {
          if (machine === held) await this.#released.promise
          await clock!.sleep(site.random.below(maxMs))
          return sort(ends)
        }
        return opened
      }
    }
  }

  release(): void {
    for (const undo of this.#undo) undo()
    this.#released.resolve()
  }
}

/** Retracts the entries of a run that is held, and lets the table and the view purge what they may. */
async function purge({ site, rows, purges }: Round): Promise<void> {
  const { fleet, clock } = site
  // Transfers outlast short pauses, and end in a long one.
  const [pauses, pauseMs] = site.pick([
    [6, 15_000],
    [6, 15_000],
    [1, 90_000],
  ] as const)
  await clock.sleep(500)
  // Rows that are not written again reach the view only through the build.
  await (purges && site.oneIn(2) ? rows.expireSome() : rows.moveAll())
  for (let left = 4; left > 0; left--) {
    for (let count = pauses; count > 0; count--) {
      fleet.cluster.simulation.scheduler.jump(1000 * pauseMs)
      await clock.sleep(200)
    }
    await site.until(() => fleet.cluster.isStable, 5000)
    const parameters = { keyspace: "ks", "primary-range": "", full: "" }
    if (left === 2) await Promise.all(fleet.serving.map((each) => site.refusal(repair(site, each, parameters))))
    for (const verb of ["flush", "compact"])
      await Promise.all(fleet.serving.map((each) => site.refusal(site.nodetool(each, verb, { keyspace: "ks" }))))
  }
}

async function untilBuilt(site: Site): Promise<void> {
  const { fleet } = site
  const isBuilt = (): boolean => {
    const { schema, viewBuilds, nodes } = fleet.snapshot
    const { views, indexes } = schema.table("ks", "t")!
    const ids = [...views, ...indexes.map(({ table }) => table)].map(({ id }) => id)
    return ids.every((id) => [...nodes.keys()].every((node) => viewBuilds.get(id)?.get(node) === "SUCCESS"))
  }
  if (!(await site.until(() => site.isAvailable && fleet.cluster.isStable && isBuilt())))
    site.fail("a build does not end")
}

async function check(site: Site, rows: BuiltRows, viewQuery: string, viewRows: number[][]): Promise<void> {
  const compare = async (query: string, expected: number[][], level: "one" | "all", machine = site.anyNode()) => {
    const found = await site.persist(query, () => site.cql(query, level, machine))
    const [actual, wanted] = [found, expected].map((all) => all.map(String).toSorted().join("  "))
    if (actual !== wanted) site.fail(`${query} on ${machine.name} returns\n  ${actual}\ninstead of\n  ${wanted}`)
  }
  // A stale replica's entries are right only once it has the writes that it has missed. This read repairs it.
  await compare("SELECT p, c, a FROM ks.t WHERE a >= 0 ALLOW FILTERING", rows.all, "all")
  await rows.cql("WAIT FOR VIEW ks.v", "all")
  // A read at ONE repairs nothing, and shows the node's own entries.
  for (const machine of site.fleet.serving) await compare(viewQuery, viewRows, "one", machine)
  const isOnSet = site.fleet.snapshot.schema.table("ks", "t")!.indexes[0]!.column.name === "s"
  for (const machine of site.fleet.serving)
    for (const value of VALUES) {
      const query = `SELECT p, c, a FROM ks.t WHERE ${isOnSet ? "s CONTAINS" : "a ="} ${value}`
      await compare(
        query,
        rows.all.filter(([, , a]) => a === value),
        "one",
        machine,
      )
    }
}
