// Random clauses that produce or multiply rows, for random-query.ts.
import type { Random } from "../../runtime/random.ts"
import { pick } from "../../simulation/operator/draws.ts"
import type { Expressions, Scope, Type, Typed } from "./random-expressions.ts"

export interface From extends Scope {
  readonly sql: string
  /** The alias of the last table, if that is `posts`. */
  readonly posts?: string
}

export function randomConstantRows(random: Random, alias: string): From {
  const [sql, types] = pick<[string, Type[]]>(random, [
    ["(VALUES (1, 'a'), (2, NULL), (2, 'b'), (NULL, 'ab'))", ["int", "text"]],
    ["(VALUES (1.5, true, 'B'))", ["decimal", "boolean", "text"]],
    [`generate_series(${random.below(3)}, ${random.below(5)})`, ["int"]],
    ["generate_series('2024-01-01'::timestamptz, '2024-01-01 00:00:10', interval '5 seconds')", ["timestamp"]],
    ["unnest(ARRAY['a', NULL, 'b', 'a']) WITH ORDINALITY", ["text", "int"]],
  ])
  return named(sql, alias, types)
}

export function withRandomLateral(random: Random, expressions: Expressions, from: From, alias: string): From {
  const of = (type: Type): string => expressions.value(from, type, 0)
  const { posts } = from
  const choices: [string, Type[]][] = [
    [`unnest(ARRAY[${of("int")}, ${of("int")}])`, ["int"]],
    [`unnest(string_to_array(${of("text")}, ',')) WITH ORDINALITY`, ["text", "int"]],
    [`generate_series(1, ${of("int")} % 3)`, ["int"]],
    [`jsonb_each_text(jsonb_build_object('a', ${of("text")}, 'b', ${of("int")}))`, ["text", "text"]],
    [`jsonb_array_elements_text(jsonb_build_array(${of("text")}, 'a'))`, ["text"]],
    [`(VALUES (${of("int")}, 'a'), (${of("int")}, 'b'))`, ["int", "text"]],
  ]
  const ofPosts: typeof choices = [
    [`unnest(${posts}.tags)`, ["text"]],
    [`unnest(${posts}.marks) WITH ORDINALITY`, ["int", "int"]],
  ]
  const [call, types] = pick(random, posts === undefined ? choices : ofPosts)
  const right = named(call, alias, types)
  const on = pick(random, ["true", "true", expressions.condition(right, 0)])
  const sql = `${from.sql} ${pick(random, ["JOIN", "LEFT JOIN"])} LATERAL ${right.sql} ON ${on}`
  return { sql, columns: [...from.columns, ...right.columns, ...right.columns], key: [...from.key, ...right.key] }
}

/** A subquery whose rows depend on the ORDER BY of another one. */
export function randomOrderedRows(random: Random, expressions: Expressions, table: From, alias: string): From {
  const list = `${expressions.value(table, "int", 0)} AS n, ${expressions.value(table, "text", 0)} AS s`
  const ordered = `(SELECT ${list} FROM ${table.sql} ORDER BY ${expressions.order(table, true)}) ordered`
  const sql = pick(random, [
    `SELECT row_number() OVER (), s FROM ${ordered}`,
    `SELECT count(ordered.*), string_agg(s, '>') FROM ${ordered}`,
    `SELECT n, lag(s) OVER () FROM ${ordered}`,
    `SELECT ordered.* FROM ${ordered} LIMIT 3`,
  ])
  return named(`(${sql})`, alias, ["int", "text"])
}

export function randomGroupingSets(random: Random, terms: readonly Typed[], aggregate: Typed): From {
  const key = [...new Set(terms.map(({ sql }) => sql))]
  const all = key.join(", ")
  const sets = pick(random, [
    `ROLLUP (${all})`,
    `CUBE (${all})`,
    `GROUPING SETS ((${all}), ())`,
    `GROUPING SETS (${all})`,
  ])
  const level: Typed = { sql: `grouping(${all})`, type: "int" }
  return {
    sql: ` GROUP BY ${sets}`,
    columns: [...terms, aggregate, level],
    key: [...key, level.sql],
    hasAggregates: true,
  }
}

function named(sql: string, alias: string, types: readonly Type[]): From {
  // The position of an element is an int, and a bigint in PostgreSQL.
  const columns = types.map((type, at) => ({
    type,
    sql: `${alias}.c${at}${at === 1 && sql.endsWith("ORDINALITY") ? "::int" : ""}`,
  }))
  return {
    sql: `${sql} ${alias} (${types.map((_, at) => `c${at}`).join(", ")})`,
    columns,
    key: columns.map((each) => each.sql),
  }
}
