// PostgreSQL's format(), and its functions that quote a text for SQL.
import { typeName } from "../../../data/types/type-name.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { ScalarFunction } from "../function.ts"
import { outputOf } from "../sql/composite-text.ts"
import { sqlError } from "../sql/errors.ts"
import { checkSize } from "../string-functions.ts"
import { type Call, TEXT, type ViewFunction, checkArgumentCount, nonStrict } from "../view-function-call.ts"

const SPECIFIER = /%%|%(?:(\d+)\$)?(-*)(\d+|\*(?:(\d+)\$)?)?(.?)/gs
/** The keywords that PostgreSQL 15 does not accept as every kind of name. */
const KEYWORDS: ReadonlySet<string> = new Set(
  `all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean both case cast char
  character check coalesce collate collation column concurrently constraint create cross current_catalog current_date
  current_role current_schema current_time current_timestamp current_user dec decimal default deferrable desc distinct do
  else end except exists extract false fetch float for foreign freeze from full grant greatest group grouping having ilike
  in initially inner inout int integer intersect interval into is isnull join lateral leading least left like limit
  localtime localtimestamp national natural nchar none normalize not notnull null nullif numeric offset on only or order out
  outer overlaps overlay placing position precision primary real references returning right row select session_user setof
  similar smallint some substring symmetric table tablesample then time timestamp to trailing treat trim true union unique
  user using values varchar variadic verbose when where window with xmlattributes xmlconcat xmlelement xmlexists xmlforest
  xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable`.split(/\s+/),
)

export const QUOTING_FUNCTIONS: ReadonlyMap<string, ViewFunction> = new Map<string, ViewFunction>([
  ["format", format],
  ["quote_ident", (call) => quoting(call, (text) => (text === null ? null : quotedName(text)))],
  ["quote_literal", (call) => quoting(call, (text) => (text === null ? null : quotedLiteral(text)))],
  ["quote_nullable", (call) => quoting(call, quotedLiteral)],
])

function format(call: Call): ScalarFunction {
  checkArgumentCount(call, 1)
  const types = call.args.map(({ type }, at) => (at === 0 ? TEXT : (type ?? TEXT)))
  const printers = types.map(outputOf)
  return nonStrict(call, types, TEXT, (values) => {
    const texts = printers.map((print, at) => (values[at] ? print(values[at]) : null))
    const inputs = values.filter((value) => value !== null)
    return texts[0] === null ? null : Buffer.from(formatted(texts, (size) => checkSize(call.name, size, inputs)))
  })
}

/** `texts` has the format, and then its arguments. */
function formatted(texts: readonly (string | null)[], check: (size: number) => void): string {
  let [last, size] = [0, 0]
  const take = (position: string | undefined): string | null => {
    last = position === undefined ? last + 1 : Number(position)
    if (last >= 1 && last < texts.length) return texts[last] ?? null
    throw sqlError("invalid_parameter_value", "too few arguments for format()")
  }
  return (texts[0] as string).replaceAll(SPECIFIER, (whole, ...groups: (string | undefined)[]) => {
    if (whole === "%%") return "%"
    const [position, flags, written = "0", widthPosition, kind] = groups
    const width = Number(written.startsWith("*") ? take(widthPosition) : written)
    if (!Number.isInteger(width))
      throw sqlError("invalid_text_representation", "a width in format() must be an integer")
    const text = converted(kind, take(position))
    const missing = width === 0 ? 0 : Math.max(0, Math.abs(width) - Array.from(text).length)
    check((size += Buffer.byteLength(text) + missing))
    return flags !== "" || width < 0 ? text + " ".repeat(missing) : " ".repeat(missing) + text
  })
}

function converted(kind: string | undefined, text: string | null): string {
  if (kind === "s") return text ?? ""
  if (kind === "L") return quotedLiteral(text)
  if (kind !== "I") throw sqlError("invalid_parameter_value", "format() has the specifiers %s, %I, %L and %%")
  if (text === null) throw sqlError("null_value_not_allowed", "a null cannot be formatted as an identifier")
  return quotedName(text)
}

function quoting(call: Call, quote: (text: string | null) => string | null): ScalarFunction {
  const type = call.args[0]?.type ?? TEXT
  const print = typeName(type) === "boolean" ? (value: Buffer) => String(value[0] !== 0) : outputOf(type)
  return nonStrict(call, [type], TEXT, ([value]) => {
    const text = quote(value ? print(value) : null)
    checkSize(call.name, text?.length ?? 0, [])
    return text === null ? null : Buffer.from(text)
  })
}

function quotedName(name: string): string {
  return /^[a-z_][a-z\d_]*$/.test(name) && !KEYWORDS.has(name) ? name : `"${name.replaceAll('"', '""')}"`
}

function quotedLiteral(text: string | null): string {
  return text === null ? "NULL" : `${text.includes("\\") ? "E" : ""}'${text.replaceAll(/['\\]/g, "$&$&")}'`
}
