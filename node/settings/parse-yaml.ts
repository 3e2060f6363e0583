// YAML that may hold keystore passwords. The parser's errors and warnings quote the source, and would be logged.
import { createRequire } from "node:module"
import type * as Yaml from "yaml"

const HINT = "The text is not shown because it may hold a password; passwords with special characters need quotes"

/** Throws an Error. */
export function parseYaml(text: string): unknown {
  // Most nodes start without it.
  const { parse, parseDocument } = createRequire(import.meta.url)("yaml") as typeof Yaml
  if (!/password/i.test(text)) return parse(text)
  const document = parseDocument(text)
  // YAML takes the start of `!abc def` for a tag, and only warns that it drops it.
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
