import { expect, test } from "vitest"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import { parseStatement } from "../language/parse.ts"
import { tableResource } from "../permissions/resources.ts"
import { schemaNeeds } from "./schema-needs.ts"
import { SchemaSandbox } from "./testing-schema.ts"

test.each([
  ["WITH a AS (SELECT * FROM b) SELECT * FROM a", ["b"]],
  ["WITH b AS (SELECT * FROM a) SELECT * FROM b JOIN ks.b x USING (id)", ["a", "b"]],
  ["SELECT * FROM (WITH b AS (SELECT * FROM a) SELECT * FROM b) UNION ALL SELECT * FROM b", ["a", "b"]],
])("%s needs permissions on the tables %j", (query, tables) => {
  const sandbox = new SchemaSandbox()
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  for (const name of ["a", "b"]) sandbox.run(`CREATE TABLE ${name} (id int PRIMARY KEY)`)
  const statement = parseStatement(`CREATE MATERIALIZED VIEW v AS ${query}`, () => true) as CreateViewStatement
  expect(schemaNeeds(statement, { schema: sandbox.schema, descriptor: sandbox.descriptor, keyspace: "ks" })).toEqual(
    tables.map((name) => ({ permission: "ALTER", resource: tableResource("ks", name) })),
  )
})
