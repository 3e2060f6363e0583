// Decodes what the compiler stores for the generated definitions, and checks that each tree is well formed and
// can be explained.
import { expect, test } from "vitest"
import { viewCosts } from "../../coordinator/explain/view-costs.ts"
import { HIDDEN_NAME_PREFIX } from "../../cql/catalog/columns.ts"
import { compileStatement } from "../../cql/compile.ts"
import { createViewText } from "../../cql/describe/create-text-views.ts"
import { RequestError } from "../../cql/errors.ts"
import { qualifiedName } from "../../cql/explain/explain-rows.ts"
import { viewPlan } from "../../cql/explain/view-plan.ts"
import type { Statement } from "../../cql/language/ast.ts"
import { parseStatement } from "../../cql/language/parse.ts"
import type { SchemaSandbox } from "../../cql/schema/testing-schema.ts"
import { columnsIn, expressionCql } from "../../cql/terms/expression-tree.ts"
import { decodeView } from "../../cql/views/plan/decode.ts"
import { type Operator, operatorsIn } from "../../cql/views/plan/operator.ts"
import type { Schema, SchemaDescriptor, TableSchema } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { lookupIn } from "../../data/views/stages.ts"
import { type Definition, generatedDefinitions } from "./definitions.ts"
import { sandboxFor } from "./outcome.ts"
import { everyNth } from "../tiers/sample.ts"

const DEFINITIONS = everyNth(generatedDefinitions().slice(0, 2000), 10)

function created(query: string): SchemaSandbox {
  const text = `CREATE MATERIALIZED VIEW mv AS ${query}`
  const sandbox = sandboxFor({ text, hasExtensions: true })
  sandbox.run(text)
  return sandbox
}

function planOf(sandbox: SchemaSandbox): Operator {
  return decodeView(sandbox.table("mv"), lookupIn(sandbox.schema))
}

function expectWellFormed(definition: Definition): void {
  const sandbox = sandboxFor(definition)
  const firstId = sandbox.descriptor.nextTableId
  try {
    sandbox.run(definition.text)
  } catch (error) {
    if (error instanceof RequestError) return
    throw error
  }
  const { schema } = sandbox
  const added = [...schema.keyspaces.get("ks")!.tables.values()].filter(({ id }) => id >= firstId)
  expectExplained(definition, added, schema)
  for (const table of added) {
    if (table.view === null || table.view.partOf !== undefined) continue
    const plan = decodeView(table.descriptor, lookupIn(schema))
    const shown = shownTable(table).columns.map(({ name }) => name)
    expect.soft(new Set(plan.names), definition.text).toEqual(new Set(shown))
    for (const operator of operatorsIn(plan)) {
      const known = operator.inputs.length > 1 ? operator.names : (operator.inputs[0]?.names ?? [])
      const unknown = operator.expressions.flatMap(columnsIn).filter((name) => !known.includes(name))
      expect.soft(unknown, definition.text).toEqual([])
    }
  }
}

/** EXPLAIN accepts the same text, and names what updates each new table. */
function expectExplained({ text, hasExtensions }: Definition, added: readonly TableSchema[], schema: Schema): void {
  const parse = (each: string): Statement => parseStatement(each, () => hasExtensions)
  expect.soft(parse(`EXPLAIN ${text}`), text).toEqual({ kind: "explain", explained: parse(text) })
  const rows = [...viewPlan(added, schema), ...viewCosts(schema.table("ks", "mv")!, schema)]
  const updated = rows.flatMap(({ detail }) => /^(?:View|Stage) (\S+): (?!Not updated, )/.exec(detail)?.[1] ?? [])
  expect.soft(updated, text).toEqual(expect.arrayContaining(added.map(qualifiedName)))
  expect
    .soft(
      rows.filter(({ detail }) => /undefined|Scan mv$/.test(detail) || detail.includes(HIDDEN_NAME_PREFIX)),
      text,
    )
    .toEqual([])
}

test("the definitions decode to the view's columns, over those of its tables", () =>
  DEFINITIONS.forEach(expectWellFormed))

test.each([
  [
    "SELECT id, v + v AS twice FROM o WHERE twice * 3 > 4",
    ["Project id, v + v AS twice", "Filter (v + v) * 3 > 4 AND id IS NOT NULL", "Scan o"],
  ],
  [
    "SELECT window_end, count(*) AS n FROM hop(o, at, 10s, 1m) GROUP BY window_end HAVING n IN (1, 2)",
    [
      "Aggregate count(*) AS n GROUP BY window_end HAVING count(*) IN (1, 2)",
      "Project window_end, id, window_start",
      "Filter window_end IS NOT NULL AND id IS NOT NULL AND window_start IS NOT NULL",
      "Unnest hop(at, 10s, 60s) AS window_start, window_end",
      "Scan o",
    ],
  ],
  [
    "SELECT DISTINCT ON (o.k) o.k, o.id FROM o LEFT JOIN c ON o.k = c.cid WHERE o.k > 0 ORDER BY o.k, o.id DESC",
    [
      'Window "o.k" AS k, "o.id" AS id BY row_number() OVER (PARTITION BY "o.k" ORDER BY "o.id" DESC) QUALIFY row_number() <= 1',
      'Filter "o.k" > 0',
      'Join o LEFT JOIN c ON "o.k" = "c.cid"',
      "Scan o",
      "Scan c",
    ],
  ],
  [
    "SELECT id, 1 AS side FROM o UNION ALL SELECT cid, 2 FROM c",
    ["Union", "Project id, 1 AS side", "Filter id IS NOT NULL", "Scan o", "Project cid AS id, 2 AS side", "Scan c"],
  ],
])("%s", (query, lines) => {
  expect(operatorsIn(planOf(created(query))).map((each) => each.describe(expressionCql))).toEqual(lines)
})

test("a plan is cached until a table that it reads changes", () => {
  const sandbox = created("SELECT o.id, c.name FROM o JOIN c ON o.k = c.cid")
  const [view, plan] = [sandbox.table("mv"), planOf(sandbox)]
  expect(planOf(sandbox)).toBe(plan)
  sandbox.run("ALTER TABLE c ADD extra int")
  expect(decodeView(view, lookupIn(sandbox.schema)).inputs[0]!.names).toContain("c.extra")
})

test("the empty text that earlier releases stored for a duration of zero is tolerated", () => {
  const sandbox = created("SELECT * FROM o")
  // Those releases stored a filter and no query text. Only the filter's text matters here, not its type.
  sandbox.run("CREATE TABLE waits (id int PRIMARY KEY, d int)")
  sandbox.run("CREATE MATERIALIZED VIEW w AS SELECT id AS n FROM waits WHERE d = 0 AND id > 0 PRIMARY KEY (n)")
  const asEarlier = (name: string, value: unknown): unknown => {
    if (["semantics", "queryText", "listed"].includes(name)) return undefined
    return value === "d = 0 AND id > 0" ? "d =  AND id > 0" : value
  }
  sandbox.descriptor = JSON.parse(JSON.stringify(sandbox.descriptor, asEarlier)) as SchemaDescriptor
  sandbox.run("ALTER TABLE waits RENAME id TO k")
  const { schema } = sandbox
  expect(createViewText(schema.table("ks", "w")!, lookupIn(schema), false)).toContain("WHERE d =  AND k > 0")
  expect(compileStatement("SELECT * FROM w", schema, "ks", sandbox.functions).plan.kind).toBe("read")
})
