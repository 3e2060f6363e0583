import { readFileSync, writeFileSync } from "node:fs"
import { expect, test } from "vitest"
import type { BackupManifest } from "../../../node/admin/backup-manifest.ts"
import { finishedBackup, listBackups } from "./catalog.ts"
import { filesOf, newDeletionKey, readDeletionLists, recordKey, writeRecord } from "./format.ts"
import { ROOT, storedDisk } from "./stored-files.ts"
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

test.each([1 << 20, 16 << 20])(
  "a file of 16 MiB chunks is read through a bounded cache of %i-byte pages",
  (pageBytes) => {
    // The length of the pattern is prime, so that no two pages are equal.
    const whole = Buffer.alloc((80 << 20) + 3, Buffer.from(Array.from({ length: 251 }, (_, n) => n)))
    const tables = [{ table: { id: 1 }, sstables: [{ number: 1, bytes: whole.length }] }]
    const files = filesOf({ nodes: [{ hostId: "host", tables }] } as unknown as BackupManifest)
    let downloaded = 0
    const disk = storedDisk(
      (key, { at, bytes }) => {
        downloaded += bytes
        return whole.subarray(Number(key) << 24).subarray(at, at + bytes)
      },
      files,
      "012345".split(""),
      pageBytes,
    )
    const file = disk.readFile(sstablePath(`${ROOT}/host/1`, 1))
    const into = Buffer.alloc(1_500_000)
    for (let pass = 1; pass <= 2; pass++) {
      for (let at = 0; at < whole.length; at += into.length)
        expect(into.subarray(0, file.readNow(into, at)).equals(whole.subarray(at, at + into.length))).toBe(true)
      expect(downloaded).toBe(pass * whole.length)
    }
  },
)
