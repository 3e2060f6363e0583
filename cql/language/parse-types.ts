// Parses CQL types, and the names of tables, types and functions.
import type { TableName } from "./ast-dml.ts"
import type { FunctionName, TypeNode } from "./ast-terms.ts"
import { TOKEN } from "./tokens.ts"
import type { TokenStream } from "./token-stream.ts"

const NATIVE_TYPES: ReadonlySet<string> = new Set(
  "ascii bigint blob boolean counter date decimal double duration float inet int smallint text time timestamp timeuuid tinyint uuid varchar varint".split(
    " ",
  ),
)

/**
 * Parses a type such as `int`, `map<text, frozen<list<int>>>`, `tuple<a, b>`, `vector<float, 3>`, `ks.name` or
 * `'class name'`.
 */
export function parseType(stream: TokenStream): TypeNode {
  stream.enter()
  const type = parseTypeInside(stream)
  stream.leave()
  return type
}

function parseTypeInside(stream: TokenStream): TypeNode {
  if (stream.kind() === TOKEN.string) return { kind: "custom", className: stream.next() }
  if (stream.kind() === TOKEN.word) {
    const composite = stream.isSymbol("<", 1) || stream.isWord("set") ? parseCompositeType(stream) : null
    if (composite !== null) return composite
    if (!stream.isSymbol(".", 1) && NATIVE_TYPES.has(stream.text())) return { kind: "native", name: stream.next() }
  }
  return { kind: "user", ...parseQualifiedName(stream) }
}

function parseCompositeType(stream: TokenStream): TypeNode | null {
  const name = stream.text()
  if (!COMPOSITE_TYPES.has(name)) return null
  stream.next()
  stream.expectSymbol("<")
  const type = parseTypeArguments(stream, name)
  stream.expectSymbol(">")
  return type
}

const COMPOSITE_TYPES = new Set(["frozen", "list", "set", "map", "tuple", "vector"])

function parseTypeArguments(stream: TokenStream, name: string): TypeNode {
  if (name === "tuple") return { kind: "tuple", elements: stream.list(parseType) }
  const first = parseType(stream)
  if (name === "list" || name === "set") return { kind: name, element: first }
  if (name === "frozen") return { kind: "frozen", type: first }
  stream.expectSymbol(",")
  return name === "map"
    ? { kind: "map", key: first, value: parseType(stream) }
    : { kind: "vector", element: first, dimension: Number(stream.integer()) }
}

export function isNativeTypeName(stream: TokenStream, ahead = 0): boolean {
  return stream.kind(ahead) === TOKEN.word && NATIVE_TYPES.has(stream.text(ahead))
}

/** Parses a native type without parameters, which is all that CAST accepts. */
export function parseNativeType(stream: TokenStream): TypeNode {
  if (!isNativeTypeName(stream)) throw stream.noAlternative()
  return { kind: "native", name: stream.next() }
}

/**
 * Parses `name` or `keyspace.name`. If `of` is given, a bind marker in place of the name gets a specific error that
 * names that kind of object.
 */
export function parseQualifiedName(stream: TokenStream, of: "table" | "index" | null = null): TableName {
  const name = (part: "keyspace" | "table" | "index" | null): string =>
    part === null ? stream.identifier() : stream.nameOf(part)
  const first = name(of !== null && stream.isSymbol(".", 1) ? "keyspace" : of)
  return stream.takeSymbol(".") ? { keyspace: first, name: name(of) } : { keyspace: null, name: first }
}

const WORDS_AFTER_TABLES = new Set(
  "add allow alter and apply as delete drop from group having if insert json limit norecursive of on order per primary rename set to update using where with".split(
    " ",
  ),
)

function isDialectWordAfterTable(stream: TokenStream): boolean {
  const { hasBypassCache, hasCreateTableLike, hasSchemaAnnotations } = stream.dialect
  return (
    (hasBypassCache && stream.isWord("bypass")) ||
    (hasCreateTableLike && stream.isWord("like")) ||
    (hasSchemaAnnotations && stream.isWord("is"))
  )
}

/**
 * Parses the name of a table or view. An unqualified name is a syntax error unless the next token can follow a table
 * name in some statement.
 */
export function parseTableName(stream: TokenStream): TableName {
  const table = parseQualifiedName(stream, "table")
  const follows =
    stream.kind() === TOKEN.word
      ? WORDS_AFTER_TABLES.has(stream.text()) || isDialectWordAfterTable(stream)
      : stream.kind() === TOKEN.end || stream.isSymbol("(") || stream.isSymbol(";")
  if (!follows && table.keyspace === null) throw stream.noAlternative(stream.at - 1)
  return table
}

/** Parses an optionally qualified function name. Unlike a table name, it may be the reserved word `token`. */
export function parseFunctionName(stream: TokenStream): FunctionName {
  const first = functionIdentifier(stream)
  return stream.takeSymbol(".")
    ? { keyspace: first, name: functionIdentifier(stream) }
    : { keyspace: null, name: first }
}

function functionIdentifier(stream: TokenStream): string {
  return stream.isWord("token") ? stream.next() : stream.identifier()
}

/** Whether a function call begins at the current token: `name(` or `keyspace.name(`. */
export function isFunctionCall(stream: TokenStream): boolean {
  if (!stream.isIdentifier() && !stream.isWord("token")) return false
  if (stream.isSymbol("(", 1)) return true
  return stream.isSymbol(".", 1) && (stream.isIdentifier(2) || stream.isWord("token", 2)) && stream.isSymbol("(", 3)
}
