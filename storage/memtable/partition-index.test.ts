import { expect, test } from "vitest"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { PartitionIndex } from "./partition-index.ts"

test("each scan has the tokens inserted since the last one, in order", () => {
  const random = new SimulatedRandom(1)
  const index = new PartitionIndex(null)
  const all: { high: number; low: number; address: number }[] = []
  for (const inserts of [0, 1, 5, 128, 129, 2, 5400, 100, 0, 3]) {
    for (let left = inserts; left > 0; left--) {
      const [high, low] = [random.below(16) << 28, random.uint32()]
      index.set(high, low, all.push({ high, low, address: all.length + 1 }))
    }
    const [cursor, found] = [index.cursor(), [] as number[]]
    for (let address = cursor.seek(-(2 ** 31), 0, false); address !== 0; address = cursor.next()) found.push(address)
    expect(found).toEqual(all.toSorted((a, b) => a.high - b.high || a.low - b.low).map(({ address }) => address))
  }
})
