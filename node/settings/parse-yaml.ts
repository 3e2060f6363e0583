// Parses YAML that may contain keystore passwords. The parser's own errors and warnings quote the source text, which
// would leak the passwords into the log, so they are replaced.
import { createRequire } from "node:module"
import type * as Yaml from "yaml"

const HINT = "The text is not shown because it may hold a password; passwords with special characters need quotes"

/** Parses YAML. Throws an Error if it is invalid; the message does not quote a text that mentions a password. */
export function parseYaml(text: string): unknown {
  // Load the parser lazily, because most nodes start without needing it.
  const { parse, parseDocument } = createRequire(import.meta.url)("yaml") as typeof Yaml
  if (!/password/i.test(text)) return parse(text)
  const document = parseDocument(text)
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
