import { expect, test } from "vitest"
import { CorruptionError } from "../../data/support/bytes.ts"
import { makeDurableDirectory } from "../../runtime/disk.ts"
import { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import { SimulatedDisk } from "../../runtime/simulated/simulated-disk.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { checkStateFile, decodeStateFile, encodeStateFile, readStateFile, writeStateFile } from "./state-file.ts"

test("survives a round trip, and every corrupt byte or truncation is detected", () => {
  const file = encodeStateFile({ epoch: 3, name: "ä" })
  expect(decodeStateFile(file)).toEqual({ epoch: 3, name: "ä" })
  for (let size = 0; size < file.length; size++)
    expect(() => decodeStateFile(file.subarray(0, size))).toThrow(CorruptionError)
  for (let at = 0; at < file.length; at++) {
    // The reserved field is not checked.
    if (at === 6 || at === 7) continue
    const damaged = Buffer.from(file)
    damaged[at] = (damaged[at] as number) ^ 0x10
    expect(() => decodeStateFile(damaged), `byte ${at}`).toThrow(CorruptionError)
  }
})

test("a newer version is refused by name", () => {
  const file = encodeStateFile({})
  file.writeUInt16BE(2, 4)
  expect(() => decodeStateFile(file)).toThrow(/state file version 1, found 2/)
})

test("a power loss at any disk operation leaves the old or the new content", async () => {
  for (let operation = 1; ; operation++) {
    const clock = new SimulatedClock()
    const disk = new SimulatedDisk({ clock })
    let done = ""
    const script = async (): Promise<void> => {
      await makeDurableDirectory(disk, "top/d")
      await writeStateFile(disk, "top/d", "metadata", "old")
      done = "old"
      await writeStateFile(disk, "top/d", "metadata", "new")
      done = "new"
    }
    disk.crashAt(operation)
    let ended = false
    let crashed = false
    script().then(
      () => (ended = true),
      () => (crashed = true),
    )
    await clock.run(() => ended || crashed, { maxMs: 10_000 }).catch(() => (crashed = true))
    disk.powerLoss(new SimulatedRandom(operation))
    const found = readStateFile(disk, "top/d/metadata")
    expect([done === "" ? null : "old", done === "" ? "old" : "new", done]).toContain(found)
    const spare = disk.exists("top/d/metadata.spare") ? disk.contents("top/d/metadata.spare") : null
    if (done === "new") expect(spare).not.toEqual(encodeStateFile("old"))
    expect(checkStateFile(disk, "top/d", "metadata")).toBeNull()
    if (ended) return
    expect(operation).toBeLessThan(100)
  }
})
