import { expect, test } from "vitest"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { BlockTable } from "./block-table.ts"

test.each([3, 40, 300])("a BlockTable matches a Map as it fills and empties: %i numbers", (count) => {
  const random = new SimulatedRandom(count)
  const numbers = Array.from({ length: count }, (_, index) => (index % 2 === 0 ? index : random.below(2 ** 31)))
  const table = new BlockTable<number>()
  const model = new Map<number, number>()
  for (let step = 0; step < 60 * count; step++) {
    const number = numbers[random.below(count)] as number
    const isFilling = Math.floor(step / (10 * count)) % 2 === 0
    const isSet = random.float() < (isFilling ? 0.9 : 0.02)
    for (const each of [table, model]) {
      if (isSet) each.set(number, step)
      else each.delete(number)
    }
    if (table.size !== model.size || numbers.some((each) => table.get(each) !== model.get(each)))
      expect.fail(`they differ behind step ${step}`)
  }
  expect(model.size).toBeLessThan(count / 2)
})
