import { expect, test } from "vitest"
import { StoreRig, itemMutation } from "../testing-store.ts"
import { COLUMN, testTable } from "../testing.ts"

function row(id: number, value = "x"): Buffer {
  return itemMutation("key", 1, { kind: "value", clustering: 0, column: COLUMN.a, value }, id)
}

test("hundreds of written tables take little memory, flush a few at a time, and survive a restart", async () => {
  const tables = Array.from({ length: 200 }, (_, index) => testTable({ id: 1000 + index }))
  const rig = await new StoreRig(tables, { options: { commitlogTotalBytes: 256 << 10 } }).open()
  const total = (statistic: "memtableBytes" | "flushing" | "sstables"): number =>
    tables.reduce((sum, { id }) => sum + rig.store.stats(id)[statistic], 0)
  for (const { id } of tables) rig.write(row(id))
  expect(total("memtableBytes") / tables.length).toBeLessThan(1300)
  for (let left = 30; left > 0; left--) rig.write(row(1199, "y".repeat(10_000)))
  for (let left = 1000; left > 0 && total("sstables") < tables.length; left--) {
    await rig.pass(0.1)
    expect(total("flushing")).toBeLessThanOrEqual(16)
  }
  await rig.restart()
  expect(total("sstables")).toBe(tables.length)
  for (const table of tables) expect(rig.visible(0, table)).toHaveLength(1)
})
