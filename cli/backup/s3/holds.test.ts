import { expect, test } from "vitest"
import { finishedBackup } from "./catalog.ts"
import { whileHolding } from "./holds.ts"
import { prune } from "./prune.ts"
import { MemoryBucket, backUp } from "./testing.ts"
import { UnfinishedRestoreError } from "../restore-backup.ts"

test("a restore that starts at any step of a prune keeps its chunks, or does not begin", async () => {
  const outcomes = new Set<string>()
  for (let step = 0, steps = 1; step < steps; step++) {
    const bucket = new MemoryBucket()
    const store = bucket.client()
    const backup = await finishedBackup(store, await backUp(store, [1, 2]))
    await backUp(store, [3])
    const left = (): number => backup.keys.filter((key) => bucket.objects.has(key)).length
    const [begun, pruned] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const restore = async (): Promise<string> => {
      begun.resolve()
      await pruned.promise
      return `${left()} chunks`
    }
    let outcome!: Promise<string>
    steps = 0
    const pruner = bucket.client(async () => {
      if (steps++ !== step) return
      outcome = whileHolding(store, backup, "1", restore).catch(({ message }) => message.replace(backup.id, "ID"))
      await Promise.race([begun.promise, outcome])
    })
    await prune(pruner, { keep: 1 })
    pruned.resolve()
    outcomes.add(await outcome)
    expect((await prune(store, { keep: 1 })).holds).toEqual([])
    expect(left()).toBe(0)
  }
  expect([...outcomes]).toEqual(["2 chunks", "s3://memory/ has no backup 'ID'"])
})

test("a restore that fails halfway keeps its backup until it is run again", async () => {
  const store = new MemoryBucket().client()
  const backup = await finishedBackup(store, await backUp(store, [1]))
  await backUp(store, [2])
  const fail = () => Promise.reject(new UnfinishedRestoreError("a node is down"))
  await expect(whileHolding(store, backup, "1", fail)).rejects.toThrow("a node is down")
  const failEarly = () => Promise.reject(new Error("the node is still down"))
  await expect(whileHolding(store, backup, "1", failEarly)).rejects.toThrow("still down")
  expect((await prune(store, { keep: 1 })).deleted).toEqual([])
  await whileHolding(store, backup, "1", async () => {})
  expect((await prune(store, { keep: 1 })).deleted).toMatchObject([{ id: backup.id }])
})
