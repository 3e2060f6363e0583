// Completes keywords, and the names that fit the cursor's position in its statement.
import type { Completion, CompletionContext, CompletionResult } from "@codemirror/autocomplete"
import type { SchemaKeyspace, SchemaTable } from "../../cli/local/console/query-responses.ts"
import { RESERVED_WORDS, UNRESERVED_KEYWORDS } from "../../cql/language/reserved-words.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { qualifiedName } from "./schema-source.ts"

export interface Names {
  readonly keyspaces: readonly SchemaKeyspace[]
  /** The keyspace of unqualified table names, or "". */
  readonly current: string
}

export const KEYWORDS = [
  ...new Set([
    ...RESERVED_WORDS,
    ...UNRESERVED_KEYWORDS,
    ..."explain for having join left preview prune refresh repair subscribe wait".split(" "),
  ]),
]
export const TYPES =
  "ascii bigint blob boolean counter date decimal double duration float inet int smallint text time timeuuid tinyint uuid varchar varint"

const NAME = String.raw`(?:\w+|"(?:[^"]|"")+")`
const TABLE = new RegExp(String.raw`\b(?:from|into|update|table|on|join)\s+(?:(${NAME})\.)?(${NAME})`, "gi")
const BEFORE_TABLE = /\b(from|into|update|join|truncate|(table|view)(\s+if\s+exists)?)\s+$/i
const BEFORE_KEYSPACE = /\b(use|keyspace(\s+if\s+exists)?)\s+$/i
/** Quoted names, strings and comments, which may be unterminated. */
const ENCLOSED = /"[^"]*"|'[^']*'?|\$\$[^]*?(?:\$\$|$)|(?:--|\/\/).*|\/\*[^]*?(?:\*\/|$)/g

export function complete({ state, pos, explicit }: CompletionContext, names: Names): CompletionResult | null {
  const code = state.doc
    .toString()
    .replace(ENCLOSED, (text) => (text.startsWith('"') ? text.replaceAll(";", "#") : "#".repeat(text.length)))
  const before = code.slice(0, pos).split(";").at(-1) ?? ""
  const word = /[\w."]*$/.exec(before.slice(-200))?.[0] ?? ""
  if (before.endsWith("#") || /^\d/.test(word) || (word === "" && !explicit)) return null
  const statement = before + code.slice(pos).split(";")[0]
  return {
    from: pos - word.length,
    options: optionsAfter(before.slice(0, before.length - word.length), statement, names),
  }
}

function optionsAfter(head: string, statement: string, { keyspaces, current }: Names): Completion[] {
  if (BEFORE_KEYSPACE.test(head))
    return keyspaces.map(({ name }) => ({ label: quoteIdentifier(name), detail: "keyspace" }))
  if (BEFORE_TABLE.test(head))
    return keyspaces.flatMap(({ name, isSystem, tables }) =>
      tables.flatMap((table) =>
        [qualifiedName(table), ...(name === current ? [quoteIdentifier(table.name)] : [])].map((label) => ({
          label,
          detail: table.isView ? "view" : "table",
          boost: isSystem ? -50 : 0,
        })),
      ),
    )
  const named = [...statement.matchAll(TABLE)].flatMap(([, keyspace, table = ""]): SchemaTable[] => {
    const found = keyspaces.find(({ name }) => name === (keyspace === undefined ? current : unquoted(keyspace)))
    return found?.tables.filter(({ name }) => name === unquoted(table)) ?? []
  })
  return [
    ...named.flatMap(({ columns }) =>
      columns.map(({ name, type }) => ({ label: quoteIdentifier(name), detail: type, boost: 50 })),
    ),
    ...KEYWORDS.map((word) => ({ label: word.toUpperCase(), boost: RESERVED_WORDS.has(word) ? 10 : 0 })),
    ...(/^\s*(create|alter)\b/i.test(head) ? TYPES.split(" ").map((label) => ({ label, detail: "type" })) : []),
  ]
}

function unquoted(name: string): string {
  return name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name.toLowerCase()
}
