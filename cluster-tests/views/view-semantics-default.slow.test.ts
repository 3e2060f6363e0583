// The cluster's default semantics for new views (--view-semantics), and what keeps a view's own.
import { expect, test } from "vitest"
import type { ViewSemantics } from "../../data/schema/schema.ts"
import { runControl } from "../../node/admin/controls.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { restoreBody } from "../simulated/restore-body.ts"

const TOTALS = "SELECT a, count(*) AS n FROM k.t GROUP BY a"
const CASSANDRA = "SELECT * FROM k.t WHERE a IS NOT NULL AND p IS NOT NULL PRIMARY KEY (a, p)"

function startWith(viewSemantics: ViewSemantics): Promise<ViewSession> {
  return ViewSession.start(0, { nodes: 1, configure: () => ({ viewSemantics }) }, 1)
}

/** Creates and drops a view, and returns its semantics. */
async function semanticsOf(session: ViewSession, definition: string, node = 1): Promise<unknown> {
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${definition}`, {}, node)
  const { semantics } = await session.status()
  await session.run("DROP MATERIALIZED VIEW k.v")
  return semantics
}

async function described(session: ViewSession, name: string): Promise<string> {
  return String((await session.one(`DESCRIBE MATERIALIZED VIEW k.${name}`))["create_statement"])
}

test("the default applies to the definitions that Cassandra rejects", async () => {
  const session = await startWith("sql")
  for (const [definition, expected] of [
    [TOTALS, "sql"],
    [`${TOTALS} WITH semantics = 'cql'`, "cql"],
    [CASSANDRA, "cql"],
    [`${CASSANDRA} WITH comment = 'x'`, "cql"],
    [`${CASSANDRA} WITH semantics = 'SQL'`, "sql"],
    [`${CASSANDRA} WITH synchronous_updates = true`, "sql"],
    [CASSANDRA.replace("WHERE", "WHERE b = 1 AND"), "sql"],
    ["SELECT * FROM k.t PRIMARY KEY (a, p)", "sql"],
  ] as const)
    expect(await semanticsOf(session, definition), definition).toBe(expected)
})

test("all coordinators use the default of the last node that started with the option", async () => {
  const options = new Map<number, ViewSemantics>([[2, "sql"]])
  const configure = (node: number): object => ({ viewSemantics: options.get(node) })
  const session = await ViewSession.start(0, { configure, warned: () => undefined })
  const { cluster } = session
  const restart = async (nodes: readonly number[]): Promise<void> => {
    for (const node of nodes) cluster.kill(node)
    for (const node of nodes) await cluster.restart(node)
    await cluster.sleep(10_000)
  }
  const expectDefault = async (value: ViewSemantics): Promise<void> => {
    for (const node of [1, 2, 3]) {
      expect(await semanticsOf(session, TOTALS, node)).toBe(value)
      const query = "SELECT value FROM system_views.settings WHERE name = 'view_semantics'"
      expect(await session.rows(query, {}, node)).toEqual([{ value }])
    }
  }
  await expectDefault("sql")
  options.clear()
  await restart([1, 2, 3])
  await expectDefault("sql")
  // Node 1 starts without a majority.
  options.set(1, "cql")
  await restart([1, 2, 3])
  await expectDefault("cql")
})

test.each(["cql", "sql"] as const)("DESCRIBE and a restore keep each view's semantics under %s", async (byDefault) => {
  const session = await startWith(byDefault)
  for (const name of ["cql", "sql"]) {
    await session.run(`CREATE MATERIALIZED VIEW k.${name} AS ${TOTALS} ORDER BY n LIMIT 2 WITH semantics = '${name}'`)
    const text = await described(session, name)
    expect(/semantics = '(\w+)'/.exec(text)?.[1]).toBe(name === "cql" && byDefault === "cql" ? undefined : name)
    await session.run(text.replace(`k.${name} `, "k.v "))
    expect(await described(session, "v")).toBe(text.replace(`k.${name} `, "k.v "))
    await session.run("DROP MATERIALIZED VIEW k.v")
  }
  const other = byDefault === "sql" ? "cql" : "sql"
  const configure = (): object => ({ viewSemantics: other, hasViewExtensions: true })
  const target = await SimulatedCluster.start({ seed: 1, nodes: 1, configure })
  const { schemaDescriptor: schema, roles } = session.cluster.node(1).metadata.current()
  const body = restoreBody({ schema, roles })
  for (const step of ["restoretables", "restorerest"])
    await target.wait(runControl(target.node(1).parts, step, new URLSearchParams(), body))
  expect(["cql", "sql"].map((name) => target.table("k", name).view?.semantics)).toEqual([undefined, "sql"])
  expect(await semanticsOf(new ViewSession(target), TOTALS)).toBe(other)
})

test("IS NOT NULL outside the key applies under 'sql', although Cassandra ignores it", async () => {
  const session = await startWith("cql")
  await session.run("INSERT INTO k.t (p, a) VALUES (1, 1)")
  await session.run("INSERT INTO k.t (p, a, b) VALUES (2, 1, 1)")
  const definition = CASSANDRA.replace("WHERE", "WHERE b IS NOT NULL AND")
  for (const [name, count] of Object.entries({ cql: 2, sql: 1 })) {
    await session.run(`CREATE MATERIALIZED VIEW k.${name} AS ${definition} WITH semantics = '${name}'`)
    await session.run(`WAIT FOR VIEW k.${name}`)
    expect(await session.rows(`SELECT p FROM k.${name}`)).toHaveLength(count)
  }
})

test("the option cannot be altered, and takes two values", async () => {
  const session = await startWith("sql")
  await session.run(`CREATE MATERIALIZED VIEW k.w AS ${TOTALS}`)
  await expect(session.run("ALTER MATERIALIZED VIEW k.w WITH semantics = 'cql'")).rejects.toThrow(
    "Cannot alter semantics",
  )
  await session.run("ALTER MATERIALIZED VIEW k.w WITH comment = 'x'")
  expect(await described(session, "w")).toContain("semantics = 'sql'")
  for (const value of ["'postgres'", "''", "1", "{'a': 'b'}"])
    await expect(semanticsOf(session, `${TOTALS} WITH semantics = ${value}`)).rejects.toThrow(
      /Invalid value.* '?semantics/,
    )
  await expect(session.run("CREATE TABLE k.u (p int PRIMARY KEY) WITH semantics = 'sql'")).rejects.toThrow(
    "Unknown property 'semantics'",
  )
})
