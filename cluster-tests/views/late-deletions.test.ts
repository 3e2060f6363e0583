import { expect, test } from "vitest"
import { MutationWriter } from "../../data/rows/mutation.ts"
import { deletionAt } from "../../storage/testing.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { LateWrites } from "../../storage/tables/late-writes.ts"
import { MUTATION_KEY_AT } from "../../storage/merge/mutation-layout.ts"

test.each([
  ["WHERE a IS NOT NULL", 0],
  ["", 1],
])("a deletion older than purged data is late only if a view has null entries (%#)", async (where, marks) => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run(`CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.t ${where} PRIMARY KEY (a, p)`)
  const [table, writer, late] = [session.cluster.table("k", "t"), new MutationWriter(), new LateWrites()]
  writer.begin(Buffer.alloc(4), 0, 4)
  writer.beginUpdate(table.id)
  writer.partitionDeletion(deletionAt(40))
  writer.endUpdate()
  late.raise(50n)
  late.check(table, writer.end(), 0, MUTATION_KEY_AT + 4, 0)
  expect(late.ranges).toHaveLength(marks)
})
