// Views with UNNEST or windows. SQLite gets the elements from json_each, and the windows from a list of offsets.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { Expressions, both, same } from "../harness/expressions.ts"
import { type Column, type Feature, type Query, type View, sameView } from "../harness/feature.ts"
import { POSTS, columnsOf, namesOf } from "../harness/tables.ts"

/** A FROM clause. In SQLite it also has the column `place`, which orders the elements of a row. */
interface From extends Query {
  readonly added: readonly Column[]
  /** The column that identifies an element, unless it is hidden. */
  readonly path: readonly string[]
}

const SCALARS = columnsOf(POSTS).filter(({ type }) => !type.includes("<"))
const COLLECTIONS = ["tags", "marks", "votes"]
const ALL_ROWS = same("id >= 0")

export const FEATURE: Feature = {
  name: "unnest",
  draw,
  examples: [
    keyed("by_tag", elements("posts", "tags", false), ALL_ROWS, ["word", "at"]),
    keyed("by_mark", elements("posts", "marks", false), same("mark > 1 OR title IS NULL"), ["mark"]),
    grouped("per_voter", elements("posts", "votes", false), ALL_ROWS, ["lower(word)"]),
    ranked("best", elements("posts", "frozen_marks", true), ALL_ROWS, ["mark", "score"], "row_number"),
    grouped("per_window", windows("posts", 4000, 10_000), ALL_ROWS, ["window_start", "window_end"]),
  ],
}

function draw(random: Random, name: string): View[] {
  const parents = oneIn(random, 6)
    ? [sameView(`${name}_rows`, "SELECT * FROM posts WHERE score > 0 AND (id != 2 OR title IS NULL)")]
    : []
  const table = parents[0]?.name ?? "posts"
  const collection = pick(random, ["", "", "frozen_"]) + pick(random, COLLECTIONS)
  let from = oneIn(random, 4)
    ? windows(table, pick(random, [2000, 4000, 10_000]), 10_000)
    : elements(table, collection, collection === "frozen_marks" && oneIn(random, 2))
  const columns = [...SCALARS, ...from.added, ...from.added]
  const condition = (): Query => (oneIn(random, 2) ? ALL_ROWS : new Expressions(random, columns).draw("boolean", 1))
  if (oneIn(random, 4)) {
    const [parent, where] = [`${name}_elements`, condition()]
    const selected = namesOf([...SCALARS, ...from.added])
    const sql = `FROM ${from.sql} WHERE ${where.sql}`
    parents.push({
      name: parent,
      // A derived key would show the element's id, which the key of a view on it would have to name.
      cql: `SELECT ${selected} FROM ${from.cql} WHERE ${where.cql} ${from.path.length === 0 ? "PRIMARY KEY (author, id)" : ""}`,
      sql: `SELECT ${selected} ${sql} ORDER BY place`,
      hasHiddenKey: from.path.length === 0,
    })
    from = { ...from, cql: parent, sql: `(SELECT * ${sql})` }
  }
  const terms = shuffled(random, ["author", "score", "at", ...from.added.flatMap(termsOf)])
  const some = terms.slice(0, 1 + random.below(3))
  if (oneIn(random, 4))
    return [...parents, ranked(name, from, condition(), terms.slice(0, 2), pick(random, ["row_number", "rank"]))]
  return [...parents, pick(random, [keyed, keyed, grouped])(name, from, condition(), some)]
}

function elements(table: string, collection: string, hasOrdinality: boolean): From {
  const word = { name: "word", type: "text", sql: collection.endsWith("tags") ? "e.value" : "e.key" }
  const mark = { name: "mark", type: "int", sql: "e.value" }
  const ofList = hasOrdinality ? [mark, { name: "nth", type: "int", sql: "e.key + 1" }] : [mark]
  const added = collection.endsWith("tags") ? [word] : collection.endsWith("votes") ? [word, mark] : ofList
  const selected = added.map(({ name, sql }) => `${sql} AS ${name}`).join(", ")
  return {
    cql: `${table}, UNNEST(${collection}) ${hasOrdinality ? "WITH ORDINALITY " : ""}AS e(${namesOf(added)})`,
    sql: `(SELECT p.*, ${selected}, e.key AS place FROM ${table} p, json_each(p.${collection}) e)`,
    added,
    path: added.filter((column) => column !== mark).map(({ name }) => name),
  }
}

function windows(table: string, slideMs: number, sizeMs: number): From {
  const start = `(at / ${slideMs} - e.value) * ${slideMs}`
  return {
    cql: slideMs === sizeMs ? `tumble(${table}, at, ${sizeMs}ms)` : `hop(${table}, at, ${slideMs}ms, ${sizeMs}ms)`,
    sql:
      `(SELECT p.*, ${start} AS window_start, ${start} + ${sizeMs} AS window_end, -e.value AS place ` +
      `FROM ${table} p, json_each('[0, 1, 2, 3, 4, 5]') e WHERE at < window_end)`,
    added: ["window_start", "window_end"].map((name) => ({ name, type: "timestamp" })),
    path: ["window_start"],
  }
}

function keyed(name: string, from: From, where: Query, terms: readonly string[]): View {
  const { cql, sql } = query(selection([...terms, ...rowOf(from)]), from, where, terms)
  const key = new Set([...terms.map(nameOf), "author", "id", ...from.path])
  return {
    name,
    cql: `${cql} PRIMARY KEY (${[...key].join(", ")})`,
    sql: `${sql} ORDER BY place`,
    hasHiddenKey: from.path.length === 0,
  }
}

function grouped(name: string, from: From, where: Query, terms: readonly string[]): View {
  const ofElements = from.added.map((each) => `${each.type === "int" ? "sum" : "max"}(${each.name}) AS of_${each.name}`)
  const { cql, sql } = query(
    `${selection(terms)}, count(*) AS n, min(score) AS lowest, ${ofElements.join(", ")}`,
    from,
    where,
    terms,
  )
  const groupBy = ` GROUP BY ${terms.join(", ")}`
  return { name, cql: cql + groupBy, sql: sql + groupBy }
}

function ranked(name: string, from: From, where: Query, terms: readonly string[], rank: string): View {
  const selected = [...terms, ...rowOf(from)]
  const withRank = (ties: string, more: string): Query =>
    query(
      `${selection(selected)}, ${rank}() OVER (PARTITION BY ${terms[0]} ORDER BY ${terms[1]} DESC${ties}) AS n${more}`,
      from,
      where,
      terms,
    )
  // Ties follow the key of FROM, which for a view with a derived key starts with the element.
  const isPathFirst = !from.cql.includes("(") && from.path[0] === from.added[0]!.name
  const ties = isPathFirst ? `, ${from.path[0]}, author, id` : ", author, id, place"
  const { sql } = withRank(rank === "rank" ? "" : ties, ", place")
  return {
    name,
    cql: `SELECT * FROM (${withRank("", "").cql}) WHERE n <= 3`,
    sql: `SELECT ${[...new Set(selected)].map(nameOf).join(", ")}, n FROM (${sql}) WHERE n <= 3 ORDER BY place`,
    hasHiddenKey: from.path.length === 0,
  }
}

function query(selected: string, from: From, where: Query, key: readonly string[]): Query {
  return both`SELECT ${selected} FROM ${from} WHERE (${where})${key.map((term) => ` AND ${term} IS NOT NULL`).join("")}`
}

function rowOf({ added }: From): string[] {
  return ["author", "id", "title", ...added.map(({ name }) => name)]
}

function termsOf({ name, type }: Column): string[] {
  if (type === "timestamp") return [name]
  return type === "text" ? [name, `lower(${name})`] : [name, `${name} % 2`, `${name} + score`]
}

function selection(terms: readonly string[]): string {
  return [...new Set(terms)].map((term) => `${term} AS ${nameOf(term)}`).join(", ")
}

function nameOf(term: string): string {
  return term.match(/\w+/g)!.join("_")
}
