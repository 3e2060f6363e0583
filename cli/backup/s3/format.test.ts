import { readFileSync, writeFileSync } from "node:fs"
import { expect, test } from "vitest"
import type { BackupManifest } from "../../../node/admin/backup-manifest.ts"
import { finishedBackup, listBackups } from "./catalog.ts"
import { filesOf, newDeletionKey, readDeletionLists, recordKey, writeRecord } from "./format.ts"
import { ROOT, mergeDisk } from "./stored-files.ts"
import { sstablePath } from "../../../storage/directory/data-directory.ts"
import { MemoryBucket, backUp, beginBackup } from "./testing.ts"

const GOLDEN = `${import.meta.dirname}/testdata/format-1.txt`

test("the objects match the golden file, apart from random names", async () => {
  const bucket = new MemoryBucket()
  const store = bucket.client()
  const { keys } = await finishedBackup(store, await backUp(store, [65, 66]))
  await writeRecord(store, recordKey((await beginBackup(store, [67])).id, "failed"), "Abandoned")
  await writeRecord(store, newDeletionKey(), keys.slice(1))
  const text = [...bucket.objects].map(([key, body]) => `${key} ${String(body).trim()}\n`).join("")
  if (process.env["UPDATE_GOLDENS"] === "1") writeFileSync(GOLDEN, text)
  const random = /\b[\da-f]{12}\b|\b[\da-f]{16}\b|\w+(?=","body":\["chunks)/g
  expect(text.replaceAll(random, "*")).toBe(readFileSync(GOLDEN, "utf8").replaceAll(random, "*"))
})

test("the golden file can be read", async () => {
  const store = new MemoryBucket().client()
  for (const [, key, body] of readFileSync(GOLDEN, "utf8").matchAll(/^(\S+) (.*)$/gm))
    await store.put(key!, Buffer.from(body!))
  const backups = await listBackups(store)
  expect(backups).toMatchObject([{ state: "complete", bytes: 2 }, { state: "failed" }])
  const { keys } = await finishedBackup(store, backups[0]!.id)
  expect(String(await Promise.all(keys.map((key) => store.get(key))))).toBe("A,B")
  expect([...(await readDeletionLists(store)).values()]).toEqual([keys.slice(1)])
})

test.each([
  [1, (80 << 20) + 3, 1_500_000],
  [90, (2 << 20) + 3, 100_000],
])("a merge of %i files of %i bytes downloads each byte once", (count, size, step) => {
  // The length of the pattern is prime, so that no two reads are equal.
  const whole = Buffer.alloc(size, Buffer.from(Array.from({ length: 251 }, (_, n) => n)))
  const sstables = Array.from({ length: count }, (_, number) => ({ number, bytes: size }))
  const files = filesOf({
    nodes: [{ hostId: "host", tables: [{ table: { id: 1 }, sstables }] }],
  } as unknown as BackupManifest)
  let downloaded = 0
  const disk = mergeDisk(
    (key, { at, bytes }) => {
      downloaded += bytes
      return whole.subarray(Number(key)).subarray(at, at + bytes)
    },
    files,
    files.flatMap(({ chunks }) => chunks.map(({ at }) => String(at))),
  )
  const opened = sstables.map(({ number }) => disk.readFile(sstablePath(`${ROOT}/host/1`, number)))
  const into = Buffer.alloc(step)
  for (let at = 0; at < size; at += step)
    for (const file of opened)
      expect(into.subarray(0, file.readNow(into, at)).equals(whole.subarray(at, at + step))).toBe(true)
  expect(downloaded).toBe(count * size)
})
