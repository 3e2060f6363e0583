// Release 0.8.0 names no semantics in the DESCRIBE of a view with 'cql'. Such a dump has to load as SQL, although it spells
// out the key, the order and the conditions that the compiler derived.
import { expect, test } from "vitest"
import { tableElement } from "../../cql/describe/describe-elements.ts"
import { RequestError, orRefusal } from "../../cql/errors.ts"
import { type CqlView, readCqlViews, schemaOf } from "./cql-views.ts"
import { newSandbox } from "./outcome.ts"
import { namedViewsOf } from "./sample-schema.ts"

const { base, views } = readCqlViews()

/** Returns the first statement of the view's dump that is refused, with its error. */
function refusalOf(view: CqlView): string | null {
  const [source, target] = [newSandbox(true), newSandbox(true)]
  source.descriptor = schemaOf(base, view)
  target.descriptor = base
  const keyspace = source.schema.keyspaces.get("ks")!
  for (const { name } of [...namedViewsOf(view.text), { name: "mv" }]) {
    const text = tableElement(keyspace, keyspace.tables.get(name)!).text(false)
    const outcome = orRefusal(() => target.run(text))
    if (outcome instanceof RequestError) return `${outcome.message}\n${text.split(/\s+\w+ additional_write/)[0]}`
  }
  return null
}

test("a dump of release 0.8.0 loads", () => {
  expect(views.filter((_, at) => at % 30 === 0).flatMap((view) => refusalOf(view) ?? [])).toEqual([])
})
