// Edits the stored text of a view's query, so that it keeps its meaning when the names around it change.
import { quoteIdentifier } from "../../data/types/type-name.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import type { ViewQuery } from "../language/ast-view-query.ts"
import { tokenize } from "../language/lexer.ts"
import { parseStored } from "../language/parse.ts"
import { leavesOf, queriesIn, selectorsOf, selectsIn } from "../language/query-tree.ts"
import { type Span, spanOf } from "../language/source-spans.ts"
import { TOKEN } from "../language/tokens.ts"

const PREFIX = "CREATE MATERIALIZED VIEW v AS "

/** Writes `to` wherever FROM has the table, under the name that the table had there. */
export function withTableReplaced(
  queryText: string,
  table: string,
  to: { readonly keyspace: string; readonly name: string },
): string {
  const edits = new Map<Span, string>()
  for (const item of queriesIn(parsed(queryText)).flatMap(leavesOf)) {
    if (item.form !== "table" || item.table.name !== table) continue
    const span = spanOf(item.table) as Span
    if (to.name !== table || item.table.keyspace !== null)
      edits.set(span, `${quoteIdentifier(to.keyspace)}.${quoteIdentifier(to.name)}`)
    if (to.name === table) continue
    const { end } = item.windows === undefined ? span : (spanOf(item) as Span)
    const isNew = ![...edits.keys()].some(({ start }) => start === end)
    if (item.alias === undefined && isNew) edits.set({ ...span, start: end, end }, ` AS ${quoteIdentifier(table)}`)
  }
  return [...edits]
    .sort(([a], [b]) => b.start - a.start)
    .reduce((text, [span, part]) => spliced(text, span, part), PREFIX + queryText)
    .slice(PREFIX.length)
}

/**
 * Spells out each unqualified use of these names, as a column of a table or as the expression of an alias. Only the
 * compiler knows which of those a use means, so `keepsMeaning` decides.
 */
export function withNamesSpelledOut(
  queryText: string,
  names: readonly string[],
  keepsMeaning: (text: string) => boolean,
): string {
  const selects = selectsIn(parsed(queryText))
  const tables = selects
    .flatMap(leavesOf)
    .flatMap((item) => item.alias ?? (item.form === "table" ? item.table.name : item.form === "call" ? item.name : []))
  const { list } = tokenize(queryText, true)
  const uses = list.filter(
    ({ kind, text }, at) =>
      kind !== TOKEN.string &&
      names.includes(text) &&
      ![".", "as"].includes(list[at - 1]?.text ?? "") &&
      ![".", "("].includes(list[at + 1]?.text ?? ""),
  )
  return uses.reduceRight((text, use) => {
    const aliased = selects.flatMap(selectorsOf).filter(({ alias }) => alias === use.text)
    const spellings = new Set([
      ...tables.map((table) => `${quoteIdentifier(table)}.${quoteIdentifier(use.text)}`),
      ...aliased.flatMap((selector) => [selector.text, `(${selector.text})`]),
    ])
    return [...spellings].map((spelling) => spliced(text, use, spelling)).find(keepsMeaning) ?? text
  }, queryText)
}

function parsed(queryText: string): ViewQuery {
  return (parseStored(PREFIX + queryText) as CreateViewStatement).query
}

function spliced(text: string, { start, end }: Pick<Span, "start" | "end">, part: string): string {
  return text.slice(0, start) + part + text.slice(end)
}
