// Reads the text of cassandra.yaml and of the properties files next to it, however an editor has saved them.
import { existsSync, readFileSync } from "node:fs"
import { encodingOf } from "../support/decode-text.ts"

/**
 * Reads UTF-8 or UTF-16, with or without a byte order mark, and converts all line ends to line feeds. Invalid bytes
 * become U+FFFD, which is harmless in a comment. Check the values with `assertDecoded`.
 */
export function readSettingsFile(path: string): string {
  const bytes = readFileSync(path)
  return new TextDecoder(encodingOf(bytes)).decode(bytes).replace(/\r\n?/g, "\n")
}

export function assertDecoded(name: string, value: unknown): void {
  if (`${name}${JSON.stringify(value)}`.includes("\ufffd"))
    throw new Error(`${name} is not valid UTF-8; save the file as UTF-8`)
}

/** Reads a Java properties file, in which the last of a repeated key counts. A missing file has no properties. */
export function readProperties(path: string): ReadonlyMap<string, string> {
  const properties = new Map<string, string>()
  if (!existsSync(path)) return properties
  for (const line of readSettingsFile(path).split("\n")) {
    // Java has no comments after a value, but no one means them as part of a data centre's name.
    const [, key, value = ""] = /^(?![#!])((?:\\.|[^\s=:\\])+)\s*[=:]?\s*(.*?)(?:\s+#.*)?$/.exec(line.trim()) ?? []
    if (key === undefined) continue
    assertDecoded(`${key} in ${path}`, value)
    properties.set(unescaped(key), unescaped(value))
  }
  return properties
}

function unescaped(text: string): string {
  return text.replace(/\\u([\da-fA-F]{4})|\\(.)/g, (_, code?: string, character?: string) =>
    code === undefined ? (character ?? "") : String.fromCharCode(Number.parseInt(code, 16)),
  )
}
