// Tests a manifest with many tables, which is stored as a base file plus the differences from it.
import { expect, test, vi } from "vitest"
import { makeDurableDirectory } from "../../runtime/disk.ts"
import { withoutTable } from "../tables/table-files.ts"
import { Machine } from "../testing-machine.ts"
import { EMPTY_MANIFEST, Manifest, type ManifestState, decode, encode, withTable } from "./manifest.ts"

const PATH = "data/manifest"
type Change = (state: ManifestState) => ManifestState

/** A flush of each of the tables [from, to). */
function flushes(from: number, to: number): Change {
  return (first) => {
    let state = first
    for (let id = from; id < to; id++) {
      const sstables = [{ number: state.nextNumber, level: 0, arrivedBy: 1, createdAt: 1 }]
      state = { ...withTable(state, id, (table) => ({ ...table, sstables })), nextNumber: state.nextNumber + 1 }
    }
    return state
  }
}
function drop(id: number): Change {
  return (state) => withoutTable(state, id)
}
async function opened(machine: Machine): Promise<Manifest> {
  const { disk } = machine.simulation.start(1)
  await machine.settle(makeDurableDirectory(disk, "data"))
  return Manifest.open(disk, PATH)
}

const CHANGES = [
  flushes(0, 140),
  flushes(5, 6),
  drop(0),
  drop(139),
  flushes(20, 139),
  flushes(140, 160),
  drop(7),
  flushes(8, 9),
  drop(150),
]

test("a change to one of thousands of tables writes little, and a missing base file is detected", async () => {
  const machine = new Machine()
  const manifest = await opened(machine)
  for (const change of [flushes(0, 2000), flushes(7, 8)]) await machine.settle(manifest.commit(change))
  expect(machine.disk.contents(PATH).length).toBeLessThan(300)
  expect(Manifest.open(machine.disk, PATH).state).toEqual(manifest.state)
  machine.disk.remove(`${PATH}-base`)
  expect(() => Manifest.open(machine.disk, PATH)).toThrow("manifest-base")
})

test.each(["write", "sync", "rename", "syncDirectory"] as const)(
  "a failed %s and a power loss leave either the old or the new state",
  async (kind) => {
    for (const [refused] of CHANGES.entries()) {
      for (const more of [0, 1]) {
        const machine = new Machine(refused + 1)
        const manifest = await opened(machine)
        let state = EMPTY_MANIFEST
        let perhaps = state
        for (const [index, change] of CHANGES.slice(0, refused + 1 + more).entries()) {
          if (index === refused) machine.disk.failNext(kind, "EIO")
          perhaps = change(state)
          const isMade = await machine.settle(manifest.commit(change)).then(
            () => true,
            () => false,
          )
          expect(isMade).toBe(index !== refused)
          if (isMade) state = perhaps
        }
        machine.losePower()
        const again = await opened(machine)
        expect(
          [state, perhaps].some((each) => encode(each).equals(encode(again.state))),
          `change ${refused}`,
        ).toBe(true)
        await machine.settle(again.commit(flushes(30, 31)))
        expect(encode(Manifest.open(machine.disk, PATH).state).equals(encode(again.state))).toBe(true)
      }
    }
  },
)

test("an older base is refused", async () => {
  const machine = new Machine()
  const manifest = await opened(machine)
  const bases = []
  for (let round = 0; round < 2; round++) {
    for (const change of CHANGES.slice(0, 2)) await machine.settle(manifest.commit(change))
    bases.push(Buffer.from(machine.disk.contents(`${PATH}-base`)))
  }
  machine.write(`${PATH}-base`, bases[0]!)
  expect(() => Manifest.open(machine.disk, PATH)).toThrow("manifest-base is an older copy")
})

test("a zeroed length and CRC count as corruption", () => {
  expect(() => decode(encode(EMPTY_MANIFEST).fill(0, 8), PATH)).toThrow("matching CRC")
})

test.each([60, 6000])("a change beside %i SSTables and baselines encodes only what is new", (count) => {
  const entry = (number: number) => ({ number, level: 0, arrivedBy: 1, createdAt: 1 })
  const sstables = Array.from({ length: count }, (_, number) => entry(number))
  const baselines = sstables.map(({ number }) => [String(number), String(number + 1), 1, "5"] as const)
  const before = withTable(flushes(0, 3)(EMPTY_MANIFEST), 1, (table) => ({ ...table, sstables, baselines }))
  encode(before)
  const after = withTable(before, 1, (table) => ({ ...table, sstables: sstables.with(7, entry(count)) }))
  const stringify = vi.spyOn(JSON, "stringify")
  const bytes = encode(after)
  const encoded = stringify.mock.results.map(({ value }) => value).join("")
  stringify.mockRestore()
  expect(encoded.length).toBeLessThan(500)
  expect(bytes.subarray(16).toString()).toBe(JSON.stringify(after))
})
