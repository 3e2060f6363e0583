// Tracks the columns whose type a replacement has changed. Some drivers keep the bind types of a statement's first PREPARE,
// so a statement that binds a value to such a column needs another id (coordinator/statements/prepared-statements.ts).
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import type { TableDescriptor } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { typeName } from "../../data/types/type-name.ts"
import { tokenize } from "../language/lexer.ts"
import { TOKEN, type Token } from "../language/tokens.ts"

/** Outside parentheses and CASE, no value takes its type from a column across these. */
const SEPARATORS: ReadonlySet<string> = new Set([
  ",",
  ";",
  "and",
  "or",
  "from",
  "where",
  "having",
  "by",
  "limit",
  "offset",
  "using",
  "after",
])

export function withFirstTypes(old: TableDescriptor, next: TableDescriptor): TableDescriptor {
  const types = typesOf(next)
  const firstTypes = [...new Map([...typesOf(old), ...(old.firstTypes ?? [])])].filter(
    ([name, type]) => types.get(name) !== type,
  )
  return firstTypes.length === 0 ? next : { ...next, firstTypes }
}

export function typeWarnings(old: TableDescriptor, next: TableDescriptor): string[] {
  const types = typesOf(next)
  const changes = [...typesOf(old)].flatMap(([name, type]) =>
    (types.get(name) ?? type) === type ? [] : `${name} from ${type} to ${types.get(name)}`,
  )
  if (changes.length === 0) return []
  return [
    `The new version of ${old.name} changes the type of ${changes.join(" and of ")}: clients must prepare again the statements that bind such values, with the Java driver in a new session`,
  ]
}

/** Returns the current types of the changed columns that the statement has in one expression with a bind marker. */
export function changedBindTypes(text: string, view: TableDescriptor): string[] {
  if (view.firstTypes === undefined) return []
  const [types, expressions] = [typesOf(view), expressionsIn(text)]
  return view.firstTypes.flatMap(([column]) => {
    const names = new Set([column])
    const isBound = expressions.some((tokens) => {
      if (!tokens.some((token) => names.has(token.text))) return false
      // It may end in an alias.
      const last = tokens.at(-1) as Token
      if (last.kind === TOKEN.word || last.kind === TOKEN.quoted) names.add(last.text)
      return tokens.some((token) => token.kind === TOKEN.symbol && ["?", ":"].includes(token.text))
    })
    return isBound ? (types.get(column) ?? []) : []
  })
}

function expressionsIn(statement: string): Token[][] {
  const expressions: Token[][] = [[]]
  let [depth, isInBetween] = [0, false]
  for (const token of tokenize(statement, true).list) {
    const text = token.kind === TOKEN.word || token.kind === TOKEN.symbol ? token.text : ""
    const current = expressions.at(-1) as Token[]
    depth = Math.max(
      0,
      depth + Number(["(", "[", "{", "case"].includes(text)) - Number([")", "]", "}", "end"].includes(text)),
    )
    if (depth === 0 && SEPARATORS.has(text) && !isInBetween && current.at(-1)?.text !== "distinct") expressions.push([])
    else current.push(token)
    if (depth === 0 && ["between", "and"].includes(text)) isInBetween = text === "between"
  }
  return expressions
}

/** Returns the types of the columns of `SELECT *`, by name. Freezing does not change how a value is sent. */
export function typesOf(view: TableDescriptor): Map<string, string> {
  const { columns } = shownTable(resolveTable(view))
  const listed = columns.filter(({ name }) => view.view?.listed?.includes(name) !== false)
  return new Map(listed.map(({ name, type }) => [name, typeName(type).replace(/^frozen<(.*)>$/, "$1")]))
}
