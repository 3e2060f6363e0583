// A planted bug replaces source text, so an edit or a reformatting of that text can disable it unnoticed.
import { readFileSync } from "node:fs"
import { expect, test } from "vitest"
import { OPERATOR_BUGS } from "./operator-bugs.ts"
import { filesOf, planted } from "./planted-bug.ts"
import { STORE_BUGS } from "./store-bugs.ts"
import { VIEW_BUGS } from "./view-bugs.ts"
import { TRANSACTION_BUGS } from "./transaction-bugs.ts"

const BUGS = [...STORE_BUGS, ...VIEW_BUGS, ...TRANSACTION_BUGS, ...OPERATOR_BUGS].map((bug) => [bug.name, bug] as const)

test.each(BUGS)("%s still matches its source", (_, bug) => {
  for (const file of filesOf(bug)) {
    const source = readFileSync(new URL(`../../${file}`, import.meta.url), "utf8")
    expect(planted(bug, source, file) === source).toBe(false)
  }
})
