import { expect, test } from "vitest"
import { utcFromLocal } from "./time-zones.ts"

test.for([
  ["US/Pacific-New", 8],
  ["Canada/East-Saskatchewan", 6],
] as const)("%s, which IANA has withdrawn and a stored view may name, is known", ([zone, hoursBehind]) => {
  expect(utcFromLocal(zone, 0n)).toBe(BigInt(hoursBehind * 3_600_000))
})
