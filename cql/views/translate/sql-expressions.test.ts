// Evaluates expressions under 'cql', and their translations under SQL, and compares the types and values.
import { expect, test } from "vitest"
import { underSemantics } from "../../../data/schema/resolve-schema.ts"
import type { ViewSemantics } from "../../../data/schema/schema.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { compileExpression, computationOf, evaluatorOf, typeIn } from "../../expressions/computation.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { SchemaSandbox } from "../../schema/testing-schema.ts"
import { parseExpression } from "../../terms/expression-tree.ts"
import { ExpressionTypes } from "./expression-types.ts"
import { nodeText } from "./print-query.ts"
import { SqlSelect } from "./sql-select.ts"
import { StoredColumns } from "./stored-columns.ts"

const TYPES = {
  i: "int",
  j: "int",
  s: "smallint",
  b: "bigint",
  x: "double",
  f: "float",
  d: "decimal",
  t: "text",
  day: "date",
  at: "timestamp",
  ok: "boolean",
}
const ROWS = [
  [
    "7",
    "2",
    "3",
    "9007199254740993",
    "2.5",
    "1.5",
    "1.50",
    "'a\\b'",
    "'2024-02-29'",
    "'2024-01-01 10:00:00+0000'",
    "true",
  ],
  ["-7", "0", "-3", "5", "-2.5", "-0.5", "-2.75", "'ab'", "'1999-12-31'", "'2024-06-30 23:59:59.5+0000'", "false"],
  ["1", "null", "null", "1", "3.0", "0.1", "0.25", "'12'", "null", "null", "null"],
]
const sandbox = new SchemaSandbox()
sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
sandbox.run(
  `CREATE TABLE t (k int PRIMARY KEY, ${Object.entries(TYPES)
    .map((each) => each.join(" "))
    .join(", ")})`,
)
const table = sandbox.schema.table("ks", "t")!

function translated(text: string): string {
  const scope = [table.columns.map(({ name, type }) => ({ name, type, isNullable: true, isUnlisted: false }))]
  const definition = {
    types: new ExpressionTypes(table.descriptor),
    stored: new StoredColumns(sandbox.descriptor.keyspaces[0]!, table.descriptor),
    leavesOutNulls: true,
    subquery: () => expect.unreachable(),
  }
  const select = new SqlSelect({ selectors: [], from: null, where: [], groupBy: [] }, scope, definition)
  return nodeText(select.expression(parseExpression(text)))
}

function valueOf(type: string, literal: string): Buffer | null {
  const { expression, terms } = compileExpression(parseExpression(`(${type}) ${literal}`), table)
  const row = { value: () => null, cells: () => [] }
  return expression.evaluate({ row, terms: terms(), aggregates: [], nowSeconds: 0 }) as Buffer | null
}

function resultsOf(node: Selectable, semantics: ViewSemantics): unknown[] {
  const own = underSemantics(table, semantics)
  const computation = computationOf(node, own)
  const values = ROWS.map((row) => {
    const byName = new Map(Object.entries(TYPES).map(([name, type], at) => [name, valueOf(type, row[at]!)]))
    const sources = computation.sources.map((id) => byName.get(table.columnById[id]!.name) ?? null)
    return evaluatorOf(own, computation)(sources)?.toString("hex") ?? null
  })
  return [typeName(typeIn(node, own)), ...values]
}

/** Results that differ only in the scale of a decimal, or in the sign of a zero, are compared by value. */
const EXPRESSIONS = `
  i / j; i % j; b / j; i / (j + 0) + 1; i + s; s + 1; s * 2; s / s; -i; abs(i); mod(i, 2); mod(i, j); div(b, j);
  f = 0.1; f IN (0.1, 0.3); f * 2 <= 0.2; nullif(f, 0.1); 0.1 < f; f::decimal; b::double::decimal;
  i * 1.5; x * 1.5;
  f * 2; f + i; f + b; d * 1.5; d + i; d % 2; d * 2; 1 - d; 1.5; i + 1 / 2; x / 2; d > 1 / 2; d < 1 / 2;
  x < 5 / 2; i > 1.5; f = 1.5; coalesce(i, 1.5); coalesce(f, i); greatest(i, f);
  CASE WHEN ok THEN 1.5 ELSE i END; CASE WHEN ok THEN 1.5 ELSE 2 END; nullif(i, 7); least(i, 1.5);
  CAST(x AS int); d::bigint; f::smallint; CAST(i AS float); CAST(d AS double); round(x); round(f); round(b);
  round(d); round(d, 1); round(i, 1); floor(x); floor(b); ceil(i); d + x = 4; CAST(x AS decimal) = 3;
  ceil(f) + 0; exp(i); exp(x); log(abs(x)); log(abs(i)); log10(abs(i)); log10(abs(x)); sqrt(abs(x));
  power(i, 2); x::text; f::text; d::text; ok::text; at::text; day::text; i::text; concat(t, x, ok); t || i;
  t || x; t LIKE 'a\\b'; t LIKE 'a%'; t NOT ILIKE t; upper(t); length(t) / 2; to_char(at, 'YYYY-MM'); [i, j];
  day + 1d; day - interval '2 days'; at + 1h; at::date; extract(year FROM at); extract(second FROM at);
  date_trunc('day', at); date_trunc('month', day); floor(at, 1h); date_part('hour', at); at - at; day - day`

test.each(EXPRESSIONS.split(";").map((text) => text.trim()))("%s keeps its type and values", (text) => {
  const sql = translated(text)
  expect(resultsOf(parseExpression(sql), "sql"), sql).toEqual(resultsOf(parseExpression(text), "cql"))
})

test.each([
  ["i / j", "i / nullif(j, 0)"],
  ["i / 2", "i / 2"],
  ["log(x)", "ln(x)"],
  ["x::int", "CAST(trunc(x) AS int)"],
  ["t LIKE 'a%'", "t LIKE 'a%'"],
  ["t LIKE t", "t LIKE t ESCAPE ''"],
  ["sum(i)", "coalesce(CAST(sum(i) AS int), 0)"],
  ["avg(i)", "coalesce(CAST(trunc(avg(i)) AS int), 0)"],
  ["sum(i) > 10", "coalesce(CAST(sum(i) AS int), 0) > 10"],
])("%s becomes %s", (text, sql) => {
  expect(translated(text)).toBe(sql)
})
