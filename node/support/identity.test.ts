import { cpSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { afterEach, beforeEach, expect, test } from "vitest"
import { RealClock } from "../../runtime/real/real-clock.ts"
import { RealDisk } from "../../runtime/real/real-disk.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { type Identity, openIdentity } from "./identity.ts"
import { readStateFile, writeStateFile } from "./state-file.ts"

const disk = new RealDisk()
const ports = { random: new SimulatedRandom(1), clock: new RealClock() }
let directory: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "belvedere-identity-"))
})
afterEach(() => rmSync(directory, { recursive: true, force: true }))

const saved = (): Identity => readStateFile(disk, `${directory}/identity`) as Identity

test("a directory of an earlier format keeps its host id, and only the previous release can still open it", async () => {
  cpSync(join(import.meta.dirname, "../migrations/testdata/directory-without-cluster-id"), directory, {
    recursive: true,
  })
  const before = saved()
  const after = await openIdentity(disk, directory, before.clusterName, ports)
  expect(before.formatVersion).toBe(1)
  expect(after).toMatchObject({ ...before, formatVersion: 12, incarnation: before.incarnation + 1 })
  expect(saved()).toEqual(after)
})

test("a directory of a later format, or of another cluster, is refused and stays as it is", async () => {
  const later = { ...(await openIdentity(disk, directory, "ours", ports)), formatVersion: 14 }
  await expect(openIdentity(disk, directory, "theirs", ports)).rejects.toThrow(
    "Saved cluster name ours != configured name theirs",
  )
  await writeStateFile(disk, directory, "identity", later)
  await expect(openIdentity(disk, directory, "ours", ports)).rejects.toThrow(
    "was written by a newer release (format 14; this one knows 13)",
  )
  expect(saved()).toEqual(later)
})
