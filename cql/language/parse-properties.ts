// Parses WITH name = value AND ..., the properties of keyspaces, tables, views and indexes.
import { SyntaxError } from "../errors.ts"
import type { Property, PropertyValue } from "./ast-schema.ts"
import { negate } from "./parse-arithmetic.ts"
import { parseLeaf } from "./parse-terms.ts"
import { isUnreservedKeyword } from "./reserved-words.ts"
import type { TokenStream } from "./token-stream.ts"

/** Parses the properties after WITH, which are joined by AND. */
export function parseProperties(stream: TokenStream): Property[] {
  const properties: Property[] = []
  do addProperty(properties, parseProperty(stream))
  while (stream.takeWord("and"))
  return properties
}

/** Appends a property. Throws SyntaxError if it is already in the list. */
export function addProperty(properties: Property[], property: Property): void {
  if (properties.some(({ name }) => name === property.name))
    throw new SyntaxError(`Multiple definitions for property '${property.name}'`)
  properties.push(property)
}

export function parseProperty(stream: TokenStream): Property {
  const start = stream.at
  const name = stream.identifier()
  if (!stream.takeSymbol("=")) throw stream.noAlternative(start)
  if (name === "replication" && stream.dialect.hasScyllaOptions && stream.isSymbol("{")) return parseReplication(stream)
  return { name, value: parsePropertyValue(stream, start) }
}

/** Parses a replication map in which a data centre may have a list of racks instead of a factor. */
function parseReplication(stream: TokenStream): Property {
  let hasRackLists = false as boolean
  const entries = parseTextMap(stream, () => {
    if (!stream.takeSymbol("[")) return parseConstantText(stream)
    hasRackLists = true
    return String(new Set(stream.listUntil("]", () => stream.string())).size)
  })
  return { name: "replication", value: { kind: "map", entries }, ...(hasRackLists ? { hasRackLists } : {}) }
}

function parsePropertyValue(stream: TokenStream, start: number): PropertyValue {
  if (stream.isSymbol("{")) return { kind: "map", entries: parseTextMap(stream) }
  if (!stream.isIdentifier()) return { kind: "text", text: parseConstantText(stream) }
  if (!isUnreservedKeyword(stream.text(), stream.dialect)) throw stream.noAlternative(start)
  return { kind: "text", text: stream.next() }
}

/** Parses a map of constants, `{'key': 'value', ...}`, and returns them as text. */
export function parseTextMap(
  stream: TokenStream,
  parseValue: typeof parseConstantText = parseConstantText,
): { key: string; value: string }[] {
  stream.expectSymbol("{")
  const entries = stream.listUntil("}", (inner) => {
    const key = parseConstantText(inner)
    inner.expectSymbol(":")
    return { key, value: parseValue(inner) }
  })
  const keys = new Set<string>()
  for (const { key } of entries) {
    if (keys.has(key)) throw new SyntaxError(`Multiple definition for property ${key}`)
    keys.add(key)
  }
  return entries
}

function parseConstantText(stream: TokenStream): string {
  const isNegative = stream.takeSymbol("-")
  const leaf = parseLeaf(stream)
  if (leaf === null || leaf.kind !== "constant") throw stream.noAlternative()
  if (!isNegative) return leaf.text
  const negated = negate(leaf)
  if (negated.kind !== "constant") throw stream.noAlternative()
  return negated.text
}
