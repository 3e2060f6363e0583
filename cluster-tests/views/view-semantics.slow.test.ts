// Which views follow SQL, and what remains of the default that earlier releases stored in the schema.
import { expect, test } from "vitest"
import { runControl } from "../../node/admin/controls.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { restoreBody } from "../simulated/restore-body.ts"

const TOTALS = "SELECT a, count(*) AS n FROM k.t GROUP BY a"
const CASSANDRA = "SELECT * FROM k.t WHERE a IS NOT NULL AND p IS NOT NULL PRIMARY KEY (a, p)"

function start(): Promise<ViewSession> {
  return ViewSession.start(0, { nodes: 1 }, 1)
}

/** Creates and drops a view, and returns its semantics. */
async function semanticsOf(session: ViewSession, definition: string): Promise<unknown> {
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${definition}`)
  const { semantics } = await session.status()
  await session.run("DROP MATERIALIZED VIEW k.v")
  return semantics
}

async function described(session: ViewSession, name: string): Promise<string> {
  return String((await session.one(`DESCRIBE MATERIALIZED VIEW k.${name}`))["create_statement"])
}

test("the definitions that Cassandra rejects follow SQL", async () => {
  const session = await start()
  for (const [definition, expected] of [
    [TOTALS, "sql"],
    [`${CASSANDRA} WITH semantics = 'cql'`, "cql"],
    [CASSANDRA, "cql"],
    [`${CASSANDRA} WITH comment = 'x'`, "cql"],
    [`${CASSANDRA} WITH semantics = 'SQL'`, "sql"],
    [`${CASSANDRA} WITH synchronous_updates = true`, "sql"],
    [CASSANDRA.replace("WHERE", "WHERE b = 1 AND"), "sql"],
    ["SELECT * FROM k.t PRIMARY KEY (a, p)", "sql"],
  ] as const)
    expect(await semanticsOf(session, definition), definition).toBe(expected)
  await expect(semanticsOf(session, `${TOTALS} WITH semantics = 'cql'`)).rejects.toThrow("remove the option")
})

test("DESCRIBE and a restore keep each view's semantics", async () => {
  const session = await start()
  for (const name of ["cql", "sql"]) {
    await session.run(`CREATE MATERIALIZED VIEW k.${name} AS ${CASSANDRA} WITH semantics = '${name}'`)
    const text = await described(session, name)
    expect(/semantics = '(\w+)'/.exec(text)?.[1]).toBe(name === "cql" ? undefined : name)
    await session.run(text.replace(`k.${name} `, "k.v "))
    expect(await described(session, "v")).toBe(text.replace(`k.${name} `, "k.v "))
    await session.run("DROP MATERIALIZED VIEW k.v")
  }
  const target = await SimulatedCluster.start({ seed: 1, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  const { schemaDescriptor, roles } = session.cluster.node(1).metadata.current()
  const body = restoreBody({ schema: { ...schemaDescriptor, viewSemantics: "sql" }, roles })
  for (const step of ["restoretables", "restorerest"])
    await target.wait(runControl(target.node(1).parts, step, new URLSearchParams(), body))
  expect(["cql", "sql"].map((name) => target.table("k", name).view?.semantics)).toEqual([undefined, "sql"])
})

test("IS NOT NULL outside the key applies under 'sql', although Cassandra ignores it", async () => {
  const session = await start()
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
  const session = await start()
  await session.run(`CREATE MATERIALIZED VIEW k.w AS ${TOTALS}`)
  await expect(session.run("ALTER MATERIALIZED VIEW k.w WITH semantics = 'cql'")).rejects.toThrow(
    "Cannot alter semantics",
  )
  await session.run("ALTER MATERIALIZED VIEW k.w WITH comment = 'x'")
  expect(session.cluster.table("k", "w").semantics).toBe("sql")
  for (const value of ["'postgres'", "''", "1", "{'a': 'b'}"])
    await expect(semanticsOf(session, `${TOTALS} WITH semantics = ${value}`)).rejects.toThrow(
      /Invalid value.* '?semantics/,
    )
  await expect(session.run("CREATE TABLE k.u (p int PRIMARY KEY) WITH semantics = 'sql'")).rejects.toThrow(
    "Unknown property 'semantics'",
  )
})
