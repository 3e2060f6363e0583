// Decides whether release 0.3.0 (FEATURE_LEVEL.sqlViews) understands a text that a view stores.
//
// INVARIANT: the lists describe that release, and never grow. Only when the parser changes the tree that it builds for
// syntax of 0.3.0 must they follow, or an upgraded node would shut out the members that are not upgraded yet.
import { SyntaxError } from "../../../cql/errors.ts"
import type { FunctionNode, Selectable } from "../../../cql/language/ast-terms.ts"
import type { FromItem, SelectQuery } from "../../../cql/language/ast-view-query.ts"
import { tokenize } from "../../../cql/language/lexer.ts"
import { parseStored } from "../../../cql/language/parse.ts"
import { attempt } from "../../../cql/language/sql-fallback.ts"
import { TOKEN } from "../../../cql/language/tokens.ts"
import { parseExpression } from "../../../cql/terms/expression-tree.ts"
import { starsOf } from "../../../cql/language/query-tree.ts"

export function wordSet(text: string): ReadonlySet<string> {
  return new Set(text.trim().split(/\s+/))
}

const RANKINGS = wordSet("row_number rank dense_rank")
const FUNCTIONS = wordSet(`
  token min_timeuuid mintimeuuid max_timeuuid maxtimeuuid to_date todate to_timestamp totimestamp to_unix_timestamp
  tounixtimestamp to_json tojson from_json fromjson mask_null mask_default mask_replace mask_hash mask_inner mask_outer
  similarity_cosine similarity_euclidean similarity_dot_product map_keys map_values collection_count collection_min
  collection_max collection_sum collection_avg abs round exp log log10 floor ceil ceiling mod least greatest coalesce
  nullif lower upper length char_length octet_length substr substring left right trim btrim ltrim rtrim replace strpos
  instr split_part starts_with concat concat_ws date_trunc date_part to_char year month day hour minute second
  day_of_week count min max sum avg variance var_samp var_pop stddev stddev_samp stddev_pop min_by max_by`)
const FUNCTION_FAMILIES =
  /^([a-z]+(_as_|as)blob|blob(_as_|as)[a-z]+|(sum|avg|variance|var_(pop|samp)|stddev(_pop|_samp)?)\$(state|merge))$/

/** The words that the parser consumes without putting them into the tree as names. */
const KEYWORDS = wordSet(`
  select distinct on as from join inner left outer cross using lateral unnest with ordinality hop tumble where group by
  having qualify order asc desc limit offset fetch first next row rows only ties union all materialized primary key
  over partition filter and or not is null in between like ilike escape contains case when then else end cast count
  token writetime maxwritetime ttl extract position substring for trim leading trailing both interval year years month
  months week weeks day days hour hours minute minutes second seconds millisecond milliseconds list set map tuple vector
  frozen int2 integer int4 int8 real float4 binary_float precision float8 binary_double numeric number bool character
  varying varchar2 timestamptz without time zone nan infinity`)
const INTERVAL = /^\s*(?:\d+\s+(?:year|month|week|day|hour|minute|second|millisecond)s?(?:\s+|$))+$/i
const SYMBOLS = wordSet("( ) [ ] { } , . .. : + - * / % = != <> < <= > >= ||")

/** The properties of syntax trees. */
const PROPERTIES = wordSet(`
  kind type text name keyspace elements entries key value fields arguments filter isDistinct over partitionBy orderBy
  expression descending operand operator left right attribute field from to operands isNegated element dimension
  className column columns values isBetween selectors selectable alias starOf distinctOn baseTable query branches
  setOperator form joinType table on using windows columnNames qualifiedKeys argument names hasOrdinality hop
  slide size where groupBy having qualify limit count offset withTies view ifNotExists isSql
  queryText primaryKey partitionKey clustering clusteringOrder compactStorage properties`)
const VALUES: Readonly<Record<string, ReadonlySet<string>>> = {
  kind: wordSet(`
    constant null list set map udt tuple function typeHint cast arithmetic negation column countRows cellAttribute field
    element slice sql native vector frozen user custom comparison in values contains like isNotNull token
    tupleComparison tupleIn notIn tupleNotIn notContains predicate createView`),
  setOperator: new Set(["union all"]),
  joinType: wordSet("inner left"),
  operator: wordSet(`
    + - * / % or and not || = != < <= > >= isNull isTrue isFalse isDistinct between like ilike contains containsKey in
    case caseOf`),
}

export function isLevel4Expression(text: string): boolean {
  return isKnownText(text, () => parseExpression(text))
}

/** `text` is a query, and optionally its PRIMARY KEY. */
export function isLevel4Query(text: string): boolean {
  return isKnownText(text, () => parseStored(`CREATE MATERIALIZED VIEW v AS ${text}`))
}

/** Checks the tokens as well as the tree, because the parser translates some syntax into older nodes. */
function isKnownText(text: string, parse: () => object): boolean {
  const tree = attempt(parse)
  // Only earlier releases stored texts that do not parse.
  if (tree instanceof SyntaxError) return true
  const names = new Set<string>()
  if (!isKnownTree(tree, names)) return false
  const tokens = tokenize(text, true).list
  // The tree does not keep the names that WITH defines.
  for (const [at, { text: name }] of tokens.entries())
    if (tokens[at + 1]?.text === "as" && ["(", "not", "materialized"].includes(tokens[at + 2]?.text ?? ""))
      names.add(name)
  const isLaterInterval = ({ kind, text: word }: (typeof tokens)[number], at: number): boolean => {
    const next = tokens[at + 1]
    if (kind !== TOKEN.word || word !== "interval") return false
    if (next?.kind !== TOKEN.string) return [":", "as"].includes(tokens[at - 1]?.text ?? "") && !names.has(word)
    return !INTERVAL.test(/^\s*\d+\s*$/.test(next.text) ? `${next.text} ${tokens[at + 2]?.text}` : next.text)
  }
  if (tokens.some(isLaterInterval)) return false
  return tokens.every(({ kind, text: word }) =>
    kind === TOKEN.symbol ? SYMBOLS.has(word) : kind !== TOKEN.word || KEYWORDS.has(word) || names.has(word),
  )
}

/** Adds the names in the tree to `names`. It uses no recursion, because stored expressions can be very deep. */
function isKnownTree(tree: object, names: Set<string>): boolean {
  const open: unknown[] = [tree]
  while (open.length > 0) {
    const node = open.pop()
    if (typeof node === "string") names.add(node)
    if (typeof node !== "object" || node === null) continue
    if ("kind" in node && node.kind === "function" && !isKnownCall(node as FunctionNode<Selectable>)) return false
    if (isLaterQueryPart(node)) return false
    for (const [key, value] of Object.entries(node)) {
      if (!Array.isArray(node) && !PROPERTIES.has(key) && value !== undefined) return false
      if (VALUES[key]?.has(value as string) === false) return false
      open.push(value)
    }
  }
  return true
}

function isKnownCall({ name: { name }, isDistinct, over }: FunctionNode<Selectable>): boolean {
  if (RANKINGS.has(name)) return true
  if (over !== undefined || (isDistinct === true && !["count", "min", "max"].includes(name))) return false
  return FUNCTIONS.has(name) || FUNCTION_FAMILIES.test(name)
}

function isLaterQueryPart(part: object): boolean {
  const item = part as FromItem
  if (item.form === "call") return item.name !== "unnest" || item.alias === undefined
  return (
    "columnNames" in part ||
    ("groupBy" in part && ((part as SelectQuery).from === null || starsOf(part as SelectQuery).length > 1))
  )
}
