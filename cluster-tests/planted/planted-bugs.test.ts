// A planted bug replaces source text, so an edit or a reformatting of that text can disable it unnoticed.
import { readFileSync } from "node:fs"
import { expect, test } from "vitest"
import { BUGS } from "./bugs.ts"
import { filesOf, planted } from "./planted-bug.ts"

test.each(BUGS)("$name still matches its source and has a description", (bug) => {
  expect(bug.description).toMatch(/^[A-Z].* .*\.$/)
  for (const file of filesOf(bug)) {
    const source = readFileSync(new URL(`../../${file}`, import.meta.url), "utf8")
    expect(planted(bug, source, file) === source).toBe(false)
  }
})
