// A planted bug replaces source text, so an edit or a reformatting of that text can disable it unnoticed.
import { readFileSync } from "node:fs"
import { expect, test } from "vitest"
import { BUGS } from "./bugs.ts"
import { filesOf, planted } from "./planted-bug.ts"

const MANUAL = readFileSync(new URL("../../docs/internals/testing.md", import.meta.url), "utf8")

test.each(BUGS)("$name still matches its source and is listed in testing.md", (bug) => {
  expect(MANUAL).toContain(`\`${bug.name}\``)
  for (const file of filesOf(bug)) {
    const source = readFileSync(new URL(`../../${file}`, import.meta.url), "utf8")
    expect(planted(bug, source, file) === source).toBe(false)
  }
})
