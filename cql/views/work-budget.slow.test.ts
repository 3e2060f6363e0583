import { expect, test } from "vitest"
import { compileStatement } from "../compile.ts"
import type { SchemaPlan } from "../plan.ts"
import { SchemaSandbox } from "../schema/testing-schema.ts"

test("a definition within all size limits is refused for its work, which does not count against later analyses", () => {
  const box = new SchemaSandbox()
  box.functions = { ...box.functions, hasViewExtensions: true }
  box.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  box.run("CREATE TABLE t (p int PRIMARY KEY, a int, b int)")
  const columns = Array.from({ length: 24 }, (_, at) => `${"b + ".repeat(190)}sum(p) AS c${at}`)
  const text = `CREATE MATERIALIZED VIEW v AS SELECT a, ${columns} FROM t GROUP BY a, b`
  const plan = compileStatement(text, box.schema, "ks", box.functions).plan as SchemaPlan
  expect(() => plan.transform(box.schema, box.descriptor, box.nowMicros, () => "")).toThrow("too complex to analyze")
  box.run("CREATE MATERIALIZED VIEW v AS SELECT p, a + b AS c FROM t")
  expect(compileStatement("SELECT c FROM v", box.schema, "ks", box.functions).plan.kind).toBe("read")
})
