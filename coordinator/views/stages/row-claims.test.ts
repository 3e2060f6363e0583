import { expect, test } from "vitest"
import { Buffer } from "../../../runtime/pure.ts"
import { NO_PREFIX } from "../aggregates/group-position.ts"
import { groupId } from "./group-id.ts"
import { RowClaims } from "./row-claims.ts"

const KEY_BYTES = 1000

function idOf(row: number): string {
  return groupId(Buffer.from(String(row).padStart(KEY_BYTES)), NO_PREFIX, 0)
}

function fail(claims: RowClaims, rows: readonly number[]): void {
  const timestamp = claims.highest + 1
  claims.open({ node: 1, timestamp, rows: rows.map(idOf) })
  claims.abandon(timestamp)
}

test("writes that keep failing leave a bounded number of rows, the latest ones, and mark all", () => {
  const claims = new RowClaims()
  let marked = 0
  claims.onAbandoned = () => marked++
  for (let row = 1; row <= 5000; row++) fail(claims, [0, row])
  const { rows, highest } = claims.saved
  expect(rows.length * KEY_BYTES).toBeLessThan(2 << 20)
  expect([0, 1, 4500, 5000].map((row) => rows.includes(idOf(row)))).toEqual([true, false, true, true])
  expect([marked, highest]).toEqual([10_000, 5000])
})

test("rows that are gone or abandoned again take no further room", () => {
  const claims = new RowClaims()
  for (let row = 0; row < 5000; row++) fail(claims, [row])
  claims.keepOnly(() => false)
  fail(claims, [1])
  for (let attempt = 0; attempt < 5000; attempt++) fail(claims, [2])
  expect(claims.saved.rows).toEqual([1, 2].map(idOf))
})
