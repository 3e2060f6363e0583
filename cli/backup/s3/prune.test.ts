import { expect, test } from "vitest"
import { finishedBackup, listBackups } from "./catalog.ts"
import { recordKey } from "./format.ts"
import { type Retention, prune } from "./prune.ts"
import { MemoryBucket, backUp, beginBackup } from "./testing.ts"

// Oldest first: c is complete, p partial, u unfinished, x lacks a chunk, o belongs to another cluster, and - is deleted.
test.each<[string, Retention, string]>([
  ["cccc", { keep: 2 }, "--cc"],
  ["cc", { keep: 3 }, "cc"],
  ["pcpp", { keep: 1 }, "-cpp"],
  ["ucuc", { keep: 1 }, "u-uc"],
  ["xcx", { keep: 1 }, "-cx"],
  ["ccoo", { keep: 1 }, "-c-o"],
  ["ccoo", { keep: 1, allClusters: true }, "---o"],
])("pruning %s with %j leaves %s, as a dry run predicts", async (before, retention, after) => {
  const bucket = new MemoryBucket()
  const store = bucket.client()
  const ids: string[] = []
  for (const [n, kind] of before.split("").entries()) {
    const options = { isPartial: kind === "p", clusterId: kind === "o" ? "b" : "a" }
    ids.push(kind === "u" ? (await beginBackup(store, [n])).id : await backUp(store, [n, 99], options))
    if (kind === "x") bucket.objects.delete((await finishedBackup(store, ids[n]!)).keys[0]!)
  }
  const objects = new Map(bucket.objects)
  const predicted = await prune(store, { ...retention, dryRun: true })
  expect(bucket.objects).toEqual(objects)
  expect(await prune(store, retention)).toEqual(predicted)
  const left = (await listBackups(store)).map(({ id }) => id)
  expect(ids.map((id, n) => (left.includes(id) ? before[n] : "-")).join("")).toBe(after)
})

test.each([
  ['"format":1', '"format":2', "has format 2"],
  ["chunks/", "chunks/0", "is damaged"],
  ["}", "", "is damaged"],
])("a prune deletes nothing if %s becomes '%s' in a record, but backups continue", async (from, to, message) => {
  const bucket = new MemoryBucket()
  const store = bucket.client()
  await backUp(store, [1])
  const key = recordKey(await backUp(store, [2]), "finished")
  await store.put(key, Buffer.from(String(await store.get(key)).replace(from, to)))
  await backUp(store, [3])
  const objects = new Map(bucket.objects)
  await expect(prune(store, { keep: 1 })).rejects.toThrow(`${key} ${message}`)
  expect(bucket.objects).toEqual(objects)
})
