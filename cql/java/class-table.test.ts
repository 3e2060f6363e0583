import { expect, test } from "vitest"
import { classes } from "./values.ts"

test("every member's template is a self-contained expression that is safe next to any operator", () => {
  const wrong: string[] = []
  for (const name of classes().subclassesOf("java.lang.Object")) {
    for (const member of classes().find(name)?.members ?? []) {
      // Strip string literals and everything in brackets. Any remaining space indicates a top-level operator.
      let bare = member.template.replaceAll(/"(?:\\.|[^"\\])*"|'[^']*'/g, "text").replace(/^(?:new|-)\s?/, "")
      for (let before = ""; before !== bare;) [before, bare] = [bare, bare.replaceAll(/\([^()]*\)|\[[^[\]]*\]/g, "")]
      if (/\s/.test(bare)) wrong.push(`${name}.${member.name}: ${member.template}`)
    }
  }
  expect(wrong).toEqual([])
})
