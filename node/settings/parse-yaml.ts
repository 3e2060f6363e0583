// Parses YAML that may contain keystore passwords. The parser's own errors and warnings quote the source text, which
// would leak the passwords into the log, so they are replaced.
//
// As in Cassandra, the type of a value depends on the setting and not on its spelling: `no` is false for a switch, but
// text for a cluster name, and the password 0123 keeps its zero. Every scalar except null is therefore returned as a
// string, which yaml-values.ts converts.
import { createRequire } from "node:module"
import type * as Yaml from "yaml"

const HINT = "The text is not shown because it may hold a password; passwords with special characters need quotes"

const OPTIONS = { schema: "failsafe", merge: true, uniqueKeys: false, logLevel: "error" } as const

/**
 * Parses YAML. The last of a repeated key counts, and `onRepeat` is called with each repeated key, as in
 * `section.key`. Throws an Error if the text is invalid; the message does not quote a text that mentions a password.
 */
export function parseYaml(text: string, onRepeat?: (key: string) => void): unknown {
  // Load the parser lazily, because most nodes start without needing it.
  const { isMap, parseDocument } = createRequire(import.meta.url)("yaml") as typeof Yaml
  const document = parseDocument(text, { ...OPTIONS, customTags: ["null"] })
  const seen = new Set<string>()
  const findRepeats = (node: unknown, prefix: string): void => {
    for (const { key, value } of isMap(node) ? node.items : []) {
      const name = prefix + String(key)
      if (seen.has(name)) onRepeat?.(name)
      else findRepeats(value, `${name}.`)
      seen.add(name)
    }
  }
  findRepeats(document.contents, "")
  if (!/password/i.test(text)) {
    if (document.errors[0] !== undefined) throw document.errors[0]
    return document.toJS()
  }
  // YAML reads the start of a password such as `!abc def` as a tag, and drops it with only a warning. Treat that
  // warning as an error.
  const cutsPassword = ({ linePos }: Yaml.YAMLError): boolean =>
    /password/i.test(text.split("\n")[(linePos?.[0].line ?? 0) - 1] ?? "")
  const problem = document.errors[0] ?? document.warnings.find(cutsPassword)
  if (problem !== undefined) {
    const { line = 0, col = 0 } = problem.linePos?.[0] ?? {}
    const what = problem.code.toLowerCase().replaceAll("_", " ")
    throw new Error(`invalid YAML at line ${line}, column ${col} (${what}). ${HINT}`)
  }
  try {
    return document.toJS()
  } catch {
    throw new Error(`invalid YAML (a value that starts with * is not a usable alias). ${HINT}`)
  }
}
