import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, onTestFinished, test } from "vitest"
import { RealDisk } from "../../runtime/real/real-disk.ts"
import { readStateFile } from "../support/state-file.ts"
import { migrateDirectory } from "./migrate-directory.ts"

test("the fixed leader becomes the only voter, its host id the cluster id, and a second run changes nothing", async () => {
  const [disk, directory] = [new RealDisk(), mkdtempSync(join(tmpdir(), "belvedere-migration-"))]
  onTestFinished(() => rmSync(directory, { recursive: true }))
  cpSync(join(import.meta.dirname, "testdata/directory-without-cluster-id"), directory, { recursive: true })
  expect(readStateFile(disk, `${directory}/metadata`)).toMatchObject({ leader: 1 })
  await migrateDirectory(disk, directory)
  expect(readStateFile(disk, `${directory}/metadata`)).toEqual({
    self: 2,
    state: expect.objectContaining({ voters: [1], clusterId: "00063728-5482-4766-91a9-7ceef8d656a4" }),
  })
  const migrated = readFileSync(`${directory}/metadata`)
  await migrateDirectory(disk, directory)
  expect(readFileSync(`${directory}/metadata`)).toEqual(migrated)
})
