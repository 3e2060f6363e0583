// Thresholds for what roles may make, in the words of Cassandra 5.0.6.
import { expect, test } from "vitest"
import { run as password } from "../../node/password-job.ts"
import { OPEN } from "../../node/security-settings.ts"
import { SimulatedCluster } from "../../simulation/cluster.ts"

const REPLICATION = "WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"
const GUARDRAILS = {
  keyspaces_warn_threshold: 1, keyspaces_fail_threshold: 2, tables_warn_threshold: 3, tables_fail_threshold: 4, columns_per_table_warn_threshold: 3, columns_per_table_fail_threshold: 4,
  secondary_indexes_per_table_warn_threshold: 1, secondary_indexes_per_table_fail_threshold: 2, materialized_views_per_table_fail_threshold: 1, fields_per_udt_fail_threshold: 1,
}

test("above a threshold there is a warning, above the next a refusal; superusers are free", async () => {
  const cluster = await SimulatedCluster.start({
    seed: 1, nodes: 1, inMemory: true, simulation: { bodies: { password } },
    configure: () => ({ guardrails: GUARDRAILS, security: { ...OPEN, hasLogins: true, hasPermissions: false, superuserPassword: "first", hashRounds: 4 } }),
  })
  const ask = async (statement: string, role = "u"): Promise<string> => {
    const client = cluster.client(1)
    Object.assign(client.state, { role })
    const { warnings } = await cluster.wait(client.query(statement))
    return warnings?.join("\n") ?? ""
  }
  await ask("CREATE ROLE u WITH LOGIN = true", "cassandra")
  expect(await ask(`CREATE KEYSPACE a ${REPLICATION}`)).toBe("")
  expect(await ask(`CREATE KEYSPACE b ${REPLICATION}`)).toBe("Guardrail keyspaces violated: Creating keyspace b, current number of keyspaces 2 exceeds warning threshold of 1.")
  await expect(ask(`CREATE KEYSPACE d ${REPLICATION}`)).rejects.toThrow("Guardrail keyspaces violated: Cannot have more than 2 keyspaces, aborting the creation of keyspace d")
  expect(await ask("CREATE TABLE a.t (k int PRIMARY KEY, v int, w int)")).toBe("")
  expect(await ask("CREATE TABLE a.wide (k int PRIMARY KEY, a int, b int, c int)")).toBe("Guardrail columns_per_table violated: The table wide has 4 columns, this exceeds the warning threshold of 3.")
  await expect(ask("CREATE TABLE a.wider (k int PRIMARY KEY, a int, b int, c int, d int)")).rejects.toThrow("Tables cannot have more than 4 columns, but 5 provided for table wider")
  await expect(ask("ALTER TABLE a.wide ADD e int")).rejects.toThrow("Guardrail columns_per_table violated: Tables cannot have more than 4 columns, but 5 provided for table wide")
  expect(await ask("CREATE INDEX i1 ON a.wide (a)")).toBe("")
  expect(await ask("CREATE INDEX i2 ON a.wide (b)")).toBe("Guardrail secondary_indexes_per_table violated: Creating secondary index i2 on table wide, current number of indexes 2 exceeds warning threshold of 1.")
  await expect(ask("CREATE INDEX i3 ON a.wide (c)")).rejects.toThrow("Tables cannot have more than 2 secondary indexes, aborting the creation of secondary index i3 on table wide")
  const view = (name: string): string => `CREATE MATERIALIZED VIEW a.${name} AS SELECT * FROM a.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)`
  await ask(view("m"))
  await expect(ask(view("n"))).rejects.toThrow("Tables cannot have more than 1 materialized views, aborting the creation of materialized view n on table t")
  await expect(ask("CREATE TYPE a.p (x int, y int)")).rejects.toThrow("User types cannot have more than 1 columns, but 2 provided for user type p.")
  expect(await ask("CREATE TABLE b.x (k int PRIMARY KEY)")).toBe("Guardrail tables violated: Creating table x, current number of tables 4 exceeds warning threshold of 3.")
  await expect(ask("CREATE TABLE b.y (k int PRIMARY KEY)")).rejects.toThrow("Cannot have more than 4 tables, aborting the creation of table y")
  expect(await ask("CREATE TABLE b.y (k int PRIMARY KEY)", "cassandra")).toBe("")
})
