// The statements of examples/nexmark, for its test and its benchmark.
import { readFileSync } from "node:fs"

/** The statements that create the keyspace and its tables, and select it. */
export const SCHEMA: readonly string[] = [...createStatements("schema.cql"), "USE nexmark"]

/** The CREATE statement of each view, by name. */
export const VIEWS: ReadonlyMap<string, string> = new Map(
  createStatements("views.cql").map((text) => [/VIEW (\w+)/.exec(text)![1]!, text]),
)

function createStatements(file: string): string[] {
  const script = readFileSync(new URL(`../../examples/nexmark/${file}`, import.meta.url), "utf8")
  return script.match(/^CREATE [^;]+/gm) ?? []
}
