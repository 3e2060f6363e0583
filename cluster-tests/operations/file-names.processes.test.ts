// Tests names that become paths, on a real disk: an invalid name is rejected and removes nothing, and the user's files
// are kept. Every name points into this test's temporary directory, however it is resolved.
import { cpSync, globSync, mkdirSync, readFileSync, readdirSync, symlinkSync, writeFileSync } from "node:fs"
import { dirname } from "node:path"
import { afterAll, beforeAll, expect, test } from "vitest"
import { restoreBackup } from "../../cli/backup/restore-backup.ts"
import { takeBackup } from "../../cli/backup/take-backup.ts"
import { copySnapshot } from "../../cli/local/cluster-copies.ts"
import { askNode } from "../../node/admin/admin-client.ts"
import { FIRST_ADDRESS, type TestCluster, startCluster } from "../processes/cluster.ts"
import { belvedere, temporaryDirectory } from "../processes/launcher.ts"

const NODE = { host: FIRST_ADDRESS, port: "7199" }
const BAD_NAMES = ["", ".", "..", "../tables", "../../../other", "monday/", "a\\b", "a\0b", "é".repeat(128)]
const scratch = temporaryDirectory()
let cluster: TestCluster
let snapshots: string

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1 })
  snapshots = `${cluster.local.node(1).dataDirectory}/data/snapshots`
})
afterAll(() => cluster?.stop().finally(scratch.remove))

function ask(verb: string, parameters: Record<string, string> = {}): Promise<Record<string, unknown>> {
  return askNode(NODE, verb, Object.entries(parameters))
}

async function listed(): Promise<string[]> {
  return ((await ask("listsnapshots"))["snapshots"] as { name: string }[]).map(({ name }) => name)
}

function put(path: string, text = "mine"): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}

function below(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: "utf8" }).sort()
}

test("snapshot commands work on a node with no tables", async () => {
  expect(await ask("snapshot", { tag: "nothing" })).toEqual({ snapshot: "nothing", tables: [] })
  expect(await listed()).toEqual([])
  expect(await ask("clearsnapshot", { tag: "nothing" })).toEqual({ cleared: 0 })
  expect(await ask("clearsnapshot", { all: "" })).toEqual({ cleared: 0 })
})

test("a name that is empty or leaves its directory is refused by every operation", async () => {
  const client = await cluster.client(1)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await client.execute("CREATE TABLE ks.t (k int PRIMARY KEY)")
  await client.execute("INSERT INTO ks.t (k) VALUES (1)")
  await ask("snapshot", { tag: "monday" })
  const root = dirname(cluster.local.node(1).dataDirectory)
  put(`${root}/other/1000/00000001.sst`)
  const kept = (): string[] => below(root).filter((path) => /snapshots|other|tables|manifest$/.test(path))
  const before = kept()
  for (const tag of BAD_NAMES) {
    for (const [verb, parameters] of Object.entries({
      snapshot: { tag },
      clearsnapshot: { tag },
      import: { keyspace: "ks", table: "t", snapshot: tag },
      backuphold: { tag },
      backupread: { tag, table: "1000", number: "1", at: "0" },
    }))
      await expect(ask(verb, parameters), `${verb} '${tag}'`).rejects.toThrow(`Invalid snapshot name '${tag}'`)
  }
  for (const args of [
    ["-t", ""],
    ["-t", "", "--all"],
    ["--all", ""],
  ]) {
    expect(await belvedere("nodetool", "-h", FIRST_ADDRESS, "clearsnapshot", ...args)).toMatchObject({ code: 2 })
  }
  expect(kept()).toEqual(before)
})

test.each(["before upgrade", "2026-01-01T10:00:00+01:00", ".hidden", "a..b", "...", "größe", "-1", "x".repeat(255)])(
  "harmless name %# works",
  async (tag) => {
    await ask("snapshot", { tag })
    expect(await listed()).toContain(tag)
    expect(await ask("import", { keyspace: "ks", table: "t", snapshot: tag })).toMatchObject({ table: "ks.t" })
    expect(await ask("clearsnapshot", { tag })).toEqual({ cleared: 1 })
    expect(readdirSync(snapshots)).toEqual(["monday"])
  },
)

test("files that no snapshot created are neither listed nor removed", async () => {
  const own = below(snapshots).filter((path) => /\.(sst|json|cql)$/.test(path))
  cpSync(`${snapshots}/monday`, `${snapshots}/copy`, { recursive: true })
  cpSync(`${snapshots}/monday`, `${scratch.path}/archive`, { recursive: true })
  cpSync(`${snapshots}/../tables`, `${snapshots}/by-hand`, { recursive: true })
  symlinkSync(`${scratch.path}/archive`, `${snapshots}/link`)
  mkdirSync(`${snapshots}/empty`)
  const files = [".DS_Store", "README", "a\\b", "notes/2026/snapshot.json", "monday/.DS_Store", "monday/7"]
  for (const file of [...files, `${dirname(own[0] as string)}/README`]) put(`${snapshots}/${file}`)
  const before = below(snapshots)
  expect(await listed()).toEqual(["monday"])
  await expect(ask("snapshot", { tag: "README" })).rejects.toThrow("is not a readable directory")
  for (const tag of ["README", "link", "notes"]) expect(await ask("clearsnapshot", { tag })).toEqual({ cleared: 0 })
  expect(await ask("clearsnapshot", { all: "" })).toEqual({ cleared: 1 })
  expect(below(snapshots)).toEqual(before.filter((path) => !own.includes(path)))
  await ask("snapshot", { tag: "monday" })
  expect(below(snapshots)).toEqual(expect.arrayContaining(before.filter((path) => !path.endsWith(".sst"))))
})

test("a backup's manifest cannot name files outside the backup, or folders outside a node", async () => {
  const directory = `${scratch.path}/backups/one`
  await takeBackup([NODE], directory)
  const text = readFileSync(`${directory}/backup.json`, "utf8").replace(/,"checksum":"\w+"/, "")
  for (const field of [/(?<="hostId":)"[^"]*"/, /(?<="table":\{[^{]*"id":)\d+/, /(?<="number":)\d+/]) {
    writeFileSync(`${directory}/backup.json`, text.replace(field, '"../other"'))
    await expect(restoreBackup(NODE, directory, null), String(field)).rejects.toThrow("Invalid file name '../other'")
  }
  writeFileSync(`${directory}/backup.json`, text.replace('"id":1000', '"id":"../other"'))
  await expect(restoreBackup(NODE, directory, null)).rejects.toThrow("Invalid id '../other'")
})

test("a fork accepts only a snapshot of its cluster, and leaves nothing behind when it fails", async () => {
  const data = `${scratch.path}/local/data`
  for (const file of ["README", ".DS_Store", "monday/.DS_Store", "monday/node1/file"]) put(`${data}/snapshots/${file}`)
  for (const name of BAD_NAMES) await expect(copySnapshot(data, name, `${data}-fork`)).rejects.toThrow("Invalid")
  await expect(copySnapshot(data, "README", `${data}-fork`)).rejects.toThrow(
    /no snapshot README .*; the snapshots are monday$/,
  )
  expect(globSync(`${data}-*`)).toEqual([])
  expect(await copySnapshot(data, "monday", `${data}-fork`)).toEqual([1])
})

test("an empty string is not a directory", async () => {
  const commands = [
    ["backup", "-h", FIRST_ADDRESS, ""],
    ["cluster", "status", "--data", ""],
  ]
  for (const args of commands) {
    expect(await belvedere(...args)).toMatchObject({ code: 1, error: expect.stringContaining("not an empty string") })
  }
})
