// The generated view definitions. They depend only on a seed, never on the compiler, and all create the view `mv`.
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { RandomQuery } from "./random-query.ts"
import { RandomTerms, isScalar } from "./random-terms.ts"
import { NAMED_VIEWS, TABLES } from "./sample-schema.ts"
import { RandomSql } from "./random-sql.ts"

export interface Definition {
  readonly text: string
  /** False if it is compiled as under --no-materialized-view-extensions. */
  readonly hasExtensions: boolean
}

/** The definitions from this index on name `semantics = 'sql'`, or need lowering, or both. */
export const FIRST_SQL = 5000
/** Four in five of those use `'sql'`. */
const COUNT = 7500

const OPTIONS = [
  "comment = 'a view'",
  "comment = 'a view' AND gc_grace_seconds = 3600",
  "compaction = {'class': 'LeveledCompactionStrategy'}",
  "synchronous_updates = true",
  "refresh = 'immediate'",
  "refresh = 'on_demand'",
  "refresh = {'every': '1h'} AND max_staleness = '2h'",
  "build = 'deferred'",
  "query_rewrite = true",
]
const REFRESH_CLAUSES = [
  "BUILD DEFERRED",
  "BUILD IMMEDIATE REFRESH FAST ON COMMIT",
  "REFRESH ON DEMAND",
  "REFRESH NEXT SYSDATE + INTERVAL '1' HOUR",
]

/** Each replaces one match in a definition, to make a user's mistake or to ask for SQL that views lack. */
const MISTAKES: readonly (readonly [RegExp, string])[] = [
  [/SELECT (?!DISTINCT)/g, "SELECT missing, "],
  [/SELECT (?!DISTINCT)/g, "SELECT now() AS moment, "],
  [/SELECT (?!DISTINCT)/g, "SELECT count(*) AS counted, "],
  [/SELECT (?!DISTINCT)/g, "SELECT writetime(v) AS written, "],
  [/SELECT (?!DISTINCT)/g, "SELECT sum(v) OVER (PARTITION BY k) AS running, "],
  [/SELECT (?!DISTINCT)/g, "SELECT lag(v) OVER (ORDER BY v) AS previous, "],
  [/SELECT (?!DISTINCT)([\w.]+),/g, "SELECT $1, $1,"],
  [/FROM \w+/g, "FROM missing"],
  [/FROM (\w+)/g, "FROM elsewhere.$1"],
  [/\bz\d+\./g, ""],
  [/\bz\d+\./g, "missing."],
  [/ AS f\d+/g, ""],
  [/WHERE /g, "WHERE missing = 1 AND "],
  [/WHERE /g, "WHERE count(*) > 1 AND "],
  [/WHERE /g, "WHERE v = ? AND "],
  [/WHERE /g, "WHERE v = 'a' AND "],
  [/WHERE /g, "WHERE k IN (SELECT cid FROM c) AND "],
  [/GROUP BY /g, "GROUP BY 9, "],
  [/GROUP BY ([\w.]+)/g, "GROUP BY $1, $1"],
  [/GROUP BY ([\w.]+)/g, "GROUP BY ($1)"],
  [/GROUP BY ([\w.]+)/g, "GROUP BY ROLLUP ($1)"],
  [/ GROUP BY [\w.]+(, [\w.]+)*/g, ""],
  [/sum\(/g, "sum(DISTINCT "],
  [/ DESC/g, " DESC NULLS LAST"],
  [/ LIMIT \d/g, ""],
  [/ORDER BY [\w.]+/g, "ORDER BY 1"],
  [/UNION ALL/g, "UNION"],
  [/UNION ALL/g, "EXCEPT"],
  [/UNION ALL SELECT/g, "UNION ALL SELECT 0,"],
  [/( ON [\w.]+) =/g, "$1 <"],
  [/, UNNEST/g, " LEFT JOIN UNNEST"],
  [/, \w+\)$/g, ")"],
  [/\)$/g, ", missing)"],
  [/$/g, " WITH default_time_to_live = 10"],
]

/** The named views' own queries, followed by random definitions. All are different. */
export function generatedDefinitions(): Definition[] {
  const found = new Map<string, Definition>()
  const add = (definition: Definition): void =>
    void found.set(definition.text, found.get(definition.text) ?? definition)
  for (const { name, create } of NAMED_VIEWS) add({ text: create.replace(name, "mv"), hasExtensions: true })
  for (let seed = 0; found.size < FIRST_SQL; seed++) {
    const terms = new RandomTerms(new SimulatedRandom(`view definition ${seed}`))
    const isCassandra = terms.chance(0.08)
    const text = isCassandra ? cassandraView(terms) : sqlView(terms)
    add({
      text: terms.chance(0.07) ? withMistake(text, terms) : text,
      hasExtensions: !terms.chance(isCassandra ? 0.4 : 0.005),
    })
  }
  for (let seed = 0; found.size < COUNT; seed++) {
    const terms = new RandomTerms(new SimulatedRandom(`SQL view definition ${seed}`))
    const options = found.size % 5 === 0 ? [] : ["semantics = 'sql'"]
    const lowered = (): string =>
      ["CREATE MATERIALIZED VIEW mv AS", new RandomSql(terms).query(), ...ending([], terms, 0, options)].join(" ")
    add({ text: options.length > 0 && terms.chance(0.5) ? sqlView(terms, options) : lowered(), hasExtensions: true })
  }
  return [...found.values()]
}

/** A view in Cassandra's grammar, which usually follows its rules too. */
function cassandraView(terms: RandomTerms): string {
  const table = terms.pick(TABLES)
  const regular = table.columns.filter(({ name, type }) => !table.key.includes(name) && type !== "static")
  const added = terms.some(regular.filter(isScalar), 0, terms.chance(0.2) ? 3 : 1).map(({ name }) => name)
  const key = terms.some([...added, ...table.key], 9, 9)
  const selected = new Set([...key, ...terms.some(regular, 0, 3).map(({ name }) => name)])
  const tested = terms.pick(table.columns.filter(isScalar))
  const conditions = new Map(key.filter(() => terms.chance(0.96)).map((name) => [name, "IS NOT NULL"]))
  if (terms.chance(0.4))
    conditions.set(
      tested.name,
      terms.pick(["IS NOT NULL", `= ${terms.literal(tested.type)}`, `> ${terms.literal(tested.type)}`]),
    )
  const where = [...conditions].map((condition) => condition.join(" ")).join(" AND ")
  return [
    `CREATE MATERIALIZED VIEW ${terms.pick(["mv", "mv", "ks.mv", "IF NOT EXISTS mv"])} AS`,
    `SELECT ${terms.chance(0.3) ? "*" : [...selected].join(", ")} FROM ${terms.chance(0.2) ? "ks." : ""}${table.name}`,
    ...(where === "" ? [] : [`WHERE ${where}`]),
    ...ending(key, terms, 0.3),
  ].join(" ")
}

function sqlView(terms: RandomTerms, options: readonly string[] = []): string {
  const queries = new RandomQuery(terms)
  const { text, columns, key } = queries.query(terms.pick([0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 2, 2, 3]), true)
  const hasKey = key !== undefined && terms.chance(0.5)
  const hasColumnList = !hasKey && terms.chance(/^SELECT \S*\*/.test(text) ? 0.01 : 0.06)
  return [
    "CREATE MATERIALIZED VIEW mv",
    ...(hasColumnList ? [`(${columns.map((_, at) => `column${at + 1}`).join(", ")})`] : []),
    ...(terms.chance(0.02) ? [terms.pick(REFRESH_CLAUSES)] : []),
    "AS",
    ...(queries.commonTables.length > 0 ? [`WITH ${queries.commonTables.join(", ")}`] : []),
    text,
    ...ending(hasKey ? (terms.chance(0.7) ? key : terms.some(key, 9, 9)) : [], terms, 0.06, options),
  ].join(" ")
}

/** The PRIMARY KEY clause, unless `key` is empty, and the WITH clause. */
function ending(
  key: readonly string[],
  terms: RandomTerms,
  optionChance: number,
  given: readonly string[] = [],
): string[] {
  const split = key.length > 1 && terms.chance(0.2) ? 2 : 1
  const partition = split > 1 || terms.chance(0.1) ? `(${key.slice(0, split).join(", ")})` : key[0]
  const clustering = key.slice(split)
  const order = clustering.map((name) => `${name} ${terms.pick(["ASC", "DESC"])}`).join(", ")
  const options = [
    ...(order !== "" && terms.chance(0.3) ? [`CLUSTERING ORDER BY (${order})`] : []),
    ...(terms.chance(optionChance) ? [terms.pick(OPTIONS)] : []),
    ...given,
  ]
  return [
    ...(key.length > 0 ? [`PRIMARY KEY (${[partition, ...clustering].join(", ")})`] : []),
    ...(options.length > 0 ? [`WITH ${options.join(" AND ")}`] : []),
  ]
}

function withMistake(text: string, terms: RandomTerms): string {
  const possible = MISTAKES.filter(([each]) => text.search(each) >= 0)
  // The first mistakes fit every definition, and would otherwise crowd out the rest.
  const [pattern, replacement] = possible[Math.max(...[1, 2].map(() => terms.between(0, possible.length - 1)))]!
  const { index } = terms.pick([...text.matchAll(pattern)])
  return text.slice(0, index) + text.slice(index).replace(new RegExp(pattern.source), replacement)
}
