// Runs the generated recovery workload (generated/run.ts), and checks that it leaves out no verb or statement.
import { readFileSync } from "node:fs"
import { expect, test } from "vitest"
import { parseStatement } from "../../cql/language/parse.ts"
import { inSite, recover } from "./generated/run.ts"
import { EXEMPT_STATEMENTS, SCHEMA, STATEMENTS } from "./generated/statements.ts"
import { ALL_VERBS, DRAWN_VERBS, EXEMPT_VERBS, sendVerb } from "./generated/verbs.ts"
import { forSeeds } from "../simulated/seeds.ts"

const namesIn = (exempt: Record<string, string>): string[] => Object.keys(exempt).join(" ").split(" ")

forSeeds("generated recovery", 50, (seed) => inSite(seed, recover))

test("every kind of schema statement is drawn and can succeed, or is exempt with a reason", async () => {
  const source = readFileSync("cql/language/ast-schema.ts", "utf8")
  const types = /type SchemaStatement =((?:\s+\| \w+)+)/.exec(source)![1]!.match(/\w+/g)!
  const kinds = types.map((type) => new RegExp(`interface ${type}\\b[^]*?kind: "(\\w+)"`).exec(source)![1]!)
  expect([...Object.keys(STATEMENTS), ...namesIn(EXEMPT_STATEMENTS)]).toEqual(expect.arrayContaining(kinds))
  for (const [kind, [text]] of Object.entries(STATEMENTS)) expect(parseStatement(text!, () => true).kind).toBe(kind)
  await inSite(1, async (site) => {
    for (const text of [...SCHEMA, ...Object.values(STATEMENTS).flat()]) await site.persist(text, () => site.cql(text))
  })
})

test("every admin verb is drawn and can succeed, or is exempt with a reason", async () => {
  expect(ALL_VERBS).toEqual(expect.arrayContaining(namesIn(EXEMPT_VERBS)))
  const refusals: string[] = []
  await inSite(1, async (site) => {
    for (const text of [...SCHEMA, STATEMENTS["createView"]![0]!, ...STATEMENTS["createIndex"]!]) await site.cql(text)
    await site.cql("WAIT FOR VIEW ks.by_g")
    for (const verb of DRAWN_VERBS)
      await sendVerb(site, site.anyNode(), verb).catch((error: unknown) => refusals.push(`${verb}: ${String(error)}`))
  })
  expect(refusals).toEqual([])
})
