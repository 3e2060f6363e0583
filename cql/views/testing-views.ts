import { expect } from "vitest"
import { minOf } from "../../data/support/arrays.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { lookupIn } from "../../data/views/stages.ts"
import { createViewText } from "../describe/create-text-views.ts"
import type { SchemaSandbox } from "../schema/testing-schema.ts"

/** Replaces the newest view of `ks` with the one that DESCRIBE prints, and compares them and their hidden tables. */
export function expectDescribeRecreates(sandbox: SchemaSandbox, name: string): void {
  const stored = (): { id: number }[] =>
    sandbox.descriptor.keyspaces.flatMap(({ tables }) => tables).map(({ id, columns, view }) => ({ id, columns, view }))
  const before = stored()
  const text = createViewText(sandbox.schema.table("ks", name) as TableSchema, lookupIn(sandbox.schema), false)
  sandbox.run(`DROP MATERIALIZED VIEW ${name}`)
  const dropped = before.filter(({ id }) => !stored().some((each) => each.id === id))
  sandbox.descriptor = { ...sandbox.descriptor, nextTableId: minOf(dropped.map(({ id }) => id)) }
  sandbox.run(text)
  expect(stored(), text).toEqual(before)
}
