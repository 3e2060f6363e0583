// Runs every `sql` block of the manual on views and its tutorials, and compares the output with the `text` block that
// follows it. Each page starts on a new cluster with the sample data. docs/internals/testing.md has the conventions.
import { globSync, readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { expect, test } from "vitest"
import { stagesTable } from "./combinations.ts"
import { ExampleSession } from "./example-session.ts"
import { acceptancesTable, refusalsTable } from "./view-kinds.ts"

const ROOT = join(import.meta.dirname, "../..")
const PAGES = [
  ...globSync("docs/views/*.md", { cwd: ROOT }).toSorted(),
  "docs/guides/dashboard.md",
  "docs/guides/from-postgresql.md",
  "docs/guides/leaderboard.md",
  "docs/guides/transactions.md",
]
const GENERATORS: Readonly<Record<string, () => Promise<string>>> = {
  acceptances: acceptancesTable,
  refusals: refusalsTable,
  stages: stagesTable,
}

/** An example with its result, a generated table with its marker, or a heading. */
const PART =
  /^```sql\n(?<script>[^]*?)^```\n(?:\n```text\n[^]*?^```\n)?|^<!-- generated: (?<table>\w+) -->\n(?:\|.*\n)*|^## /gm

test.for(PAGES)("%s", async (page) => {
  const path = join(ROOT, page)
  const written = readFileSync(path, "utf8")
  expect(written).toContain("```sql\n")
  expect(written, "a block that the test would skip").not.toMatch(/^ +```|^```(cql|SQL)|^```sql./m)
  const actual = await withResults(written)
  if (process.env["UPDATE_GOLDENS"] === "1") writeFileSync(path, actual)
  else expect(actual).toBe(written)
})

async function withResults(page: string): Promise<string> {
  const session = await ExampleSession.start(3)
  await session.run(readFileSync(join(ROOT, "examples/market.cql"), "utf8"))
  const replacements: string[] = []
  for (const match of page.matchAll(PART)) {
    const { script, table } = match.groups!
    if (script !== undefined) {
      const output = await session.run(script)
      replacements.push(fenced("sql", script) + (output === "" ? "" : `\n${fenced("text", `${output}\n`)}`))
    } else if (table !== undefined) replacements.push(`<!-- generated: ${table} -->\n${await GENERATORS[table]!()}`)
    else {
      session.unsubscribe()
      replacements.push(match[0])
    }
  }
  return page.replaceAll(PART, () => replacements.shift()!)
}

function fenced(language: string, lines: string): string {
  return `\`\`\`${language}\n${lines}\`\`\`\n`
}
