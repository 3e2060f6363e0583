// Random typed expressions, written in both languages.
//
// A form is a CQL template, followed by SQLite's if that differs. In the first, `{int}` stands for an expression of that
// type, `{int?}` for one that may be a constant, and `{a;b}` for one of the given texts. The second refers to these by
// position: `$1`, `$2` and so on.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick } from "../../../simulation/operator/draws.ts"
import type { Column, Query } from "./feature.ts"
import { DOUBLES, INTS, TEXTS, TIMESTAMPS, WORDS } from "./tables.ts"

export type Kind = "int" | "double" | "text" | "timestamp" | "boolean"
export type Form = string | readonly [cql: string, sql: string]

export const KINDS: readonly Kind[] = ["int", "double", "text", "timestamp", "boolean"]

const CONSTANTS: Readonly<Record<Kind, readonly string[]>> = {
  int: INTS,
  double: DOUBLES,
  text: [...TEXTS, ...WORDS],
  timestamp: TIMESTAMPS,
  boolean: ["true", "false"],
}

const formatted = (format: string, modifiers = ""): string =>
  `strftime('${format}', $1 / 1000, 'unixepoch'${modifiers})`
const part = (format: string): string => `CAST(${formatted(format)} AS INTEGER)`
const truncated = (unit: string, modifiers: string): Form => [
  `date_trunc('${unit}', {timestamp})`,
  `(${formatted("%s", modifiers)} * 1000)`,
]

const conditionals = (kind: Kind): Form[] => [
  `coalesce({${kind}}, {${kind}?})`,
  `nullif({${kind}}, {${kind}?})`,
  `CASE WHEN {boolean} THEN {${kind}} END`,
  `CASE WHEN {boolean} THEN {${kind}?} WHEN {boolean} THEN null ELSE {${kind}} END`,
  `CASE {int} WHEN {int?} THEN {${kind}} ELSE {${kind}?} END`,
  [`greatest({${kind}}, {${kind}?})`, "coalesce(max($1, $2), $1, $2)"],
  [`least({${kind}}, {${kind}?})`, "coalesce(min($1, $2), $1, $2)"],
]

const comparisons = (kind: Kind): Form[] => [
  `{${kind}} {=;!=;<>} {${kind}?}`,
  `{${kind}?} {<;<=;>;>=} {${kind}}`,
  `{${kind}} {IS;IS NOT} NULL`,
  `{${kind}} {IS;IS NOT} DISTINCT FROM {${kind}?}`,
  `{${kind}} {BETWEEN;NOT BETWEEN} {${kind}?} AND {${kind}?}`,
  `{${kind}} {IN;NOT IN} ({${kind}?}, {${kind}?})`,
]

/** These have few parentheses, so that they also test precedence. */
const LOGIC: readonly Form[] = [
  "{boolean} OR {boolean}",
  "{boolean} AND {boolean}",
  "({boolean} OR {boolean})",
  "NOT {boolean}",
  "NOT ({boolean})",
]

const FORMS: Readonly<Record<Kind, readonly Form[]>> = {
  int: [
    ...conditionals("int"),
    "({int} {+;-} {int?} * {-1;2;3})",
    "({int} {/;%} {divisor})",
    ["mod({int}, {divisor})", "($1 % $2)"],
    "abs({int})",
    "{length;octet_length}({text})",
    ["{strpos;instr}({text}, {text?})", "instr($2, $3)"],
    ["year({timestamp})", part("%Y")],
    ["month({timestamp})", part("%m")],
    ["day({timestamp})", part("%d")],
    ["hour({timestamp})", part("%H")],
    ["day_of_week({timestamp})", part("%u")],
  ],
  double: [
    ...conditionals("double"),
    "({double} {+;-} {double?})",
    "({double} * {int})",
    "CAST({int} AS double)",
    "{floor;ceil;abs}({double})",
    "round({double}, 0)",
    ["EXTRACT(doy FROM {timestamp})", part("%j")],
    ["date_part('week', {timestamp})", part("%V")],
  ],
  text: [
    ...conditionals("text"),
    "{lower;upper;trim;ltrim;rtrim}({text})",
    "{trim;ltrim;rtrim}({text}, {text?})",
    "substr({text}, {0;1;2;3}{;, 0;, 1;, 2})",
    ["left({text}, {0;1;3})", "substr($1, 1, $2)"],
    ["right({text}, {1;2})", "substr($1, -$2)"],
    "replace({text}, {'a';',';'😀'}, {text?})",
    ["split_part({text}, ',', 1)", "substr($1, 1, instr($1 || ',', ',') - 1)"],
    "({text} || {text?})",
    "concat({text?}, {int})",
    "concat_ws('-', {text}, {text?})",
    "CAST({int} AS text)",
    ["to_char({timestamp}, 'YYYY-MM-DD HH24:MI:SS')", formatted("%F %T")],
  ],
  timestamp: [
    ...conditionals("timestamp"),
    ["floor({timestamp}, 1h)", "($1 / 3600000 * 3600000)"],
    truncated("day", ", 'start of day'"),
    truncated("week", ", 'start of day', '-6 days', 'weekday 1'"),
    truncated("month", ", 'start of month'"),
    truncated("year", ", 'start of year'"),
  ],
  boolean: [
    ...(["int", "int", "double", "text", "timestamp"] as const).flatMap(comparisons),
    "{int} {<;=;>=} {double}",
    "({int} NOT IN ({int?}, null)) IS NULL",
    "{text} {LIKE;NOT LIKE} {'a%';'%b%';'_';'%_a';'___a';'A_';''}",
    "({boolean}) {IS;IS NOT} {TRUE;FALSE}",
    "{text} LIKE {text}",
    "{text} LIKE {'%!%!_';'a%'} ESCAPE '!'",
    ["starts_with({text}, {text?})", "instr($1, $2) = 1"],
    "coalesce({boolean}, {true;false})",
  ],
}

export class Expressions {
  readonly #random: Random
  readonly #columns: readonly Column[]

  constructor(random: Random, columns: readonly Column[]) {
    this.#random = random
    this.#columns = columns
  }

  /** The kinds that can be drawn from the columns. */
  get kinds(): Kind[] {
    return KINDS.filter((kind) => this.#named(kind).length > 0 || kind === "boolean")
  }

  /** Draws an expression that names at least one column. REQUIRES: `kind` is one of `kinds`. */
  draw(kind: Kind, depth = 2): Query {
    const random = this.#random
    const named = this.#named(kind)
    if (kind !== "boolean")
      return depth <= 0 || oneIn(random, 4) ? same(pick(random, named)) : this.fill(FORMS[kind], depth - 1)
    if (depth > 0 && oneIn(random, 2)) return this.fill(LOGIC, depth - 1)
    if (named.length > 0 && oneIn(random, 8)) return same(pick(random, named))
    if (oneIn(random, 4) || this.kinds.length === 1) return this.fill(columnTests(pick(random, this.#columns)), 0)
    return this.fill(FORMS.boolean, depth - 1)
  }

  /** Draws one of the forms that the columns allow, and its operands. */
  fill(forms: readonly Form[], depth: number): Query {
    const absent = KINDS.filter((kind) => !this.kinds.includes(kind))
    const form = pick(
      this.#random,
      forms.filter((each) => !absent.some((kind) => String(each).includes(`{${kind}`))),
    )
    const template = typeof form === "string" ? form : form[0]
    const operands: Query[] = []
    const numbered = template.replaceAll(
      /\{(.*?)\}/g,
      (_, hole: string) => `$${operands.push(this.#operand(hole, depth))}`,
    )
    const write = (text: string, language: keyof Query): string =>
      text.replaceAll(/\$(\d)/g, (_, at: string) => operands[Number(at) - 1]![language])
    return { cql: write(numbered, "cql"), sql: write(typeof form === "string" ? numbered : form[1], "sql") }
  }

  #operand(hole: string, depth: number): Query {
    const random = this.#random
    if (hole === "divisor")
      return oneIn(random, 2) ? both`nullif(${this.#operand("int", depth)}, 0)` : this.#operand("2;3;-2", depth)
    if (hole.includes(";")) return same(pick(random, hole.split(";")))
    const kind = hole.replace("?", "") as Kind
    if (hole === kind || oneIn(random, 3)) return this.draw(kind, depth)
    const sql = pick(random, CONSTANTS[kind])
    return kind === "timestamp" ? { cql: `'${new Date(Number(sql)).toISOString()}'`, sql } : same(sql)
  }

  #named(kind: Kind): string[] {
    return this.#columns
      .filter(({ type }) => type === kind || (kind === "int" && type === "bigint"))
      .map(({ name }) => name)
  }
}

export function same(text: string): Query {
  return { cql: text, sql: text }
}

/** A template tag that builds both texts at once. */
export function both(texts: TemplateStringsArray, ...parts: readonly (Query | string)[]): Query {
  const write = (language: keyof Query): string =>
    String.raw({ raw: texts }, ...parts.map((each) => (typeof each === "string" ? each : each[language])))
  return { cql: write("cql"), sql: write("sql") }
}

export function list(parts: readonly Query[]): Query {
  return parts.reduce((all, next) => both`${all}, ${next}`)
}

function columnTests({ name, type }: Column): Form[] {
  const forms: Form[] = [`${name} {IS;IS NOT} NULL`]
  const has = (field: string): string => `iif(${name} IS NULL, NULL, $1 IN (SELECT ${field} FROM json_each(${name})))`
  if (type === "decimal") forms.push(`${name} {=;!=;<;>=} {1.5;2;1.500}`)
  if (type.includes("set<")) forms.push([`${name} CONTAINS {'a';'b'}`, has("value")])
  if (/list<|map</.test(type)) forms.push([`${name} CONTAINS {1;2}`, has("value")])
  if (type.includes("map<"))
    forms.push([`${name} CONTAINS KEY {'a';'b'}`, has("key")], [`${name}[{'a';'b'}] = {1;2}`, `${name} ->> $1 = $2`])
  return forms
}
