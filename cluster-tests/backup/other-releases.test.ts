// Backups whose command and nodes have different formats of SSTables, because the nodes run the next release.
import { createHash } from "node:crypto"
import { expect, test } from "vitest"
import { takeBackup } from "../../cli/backup/take-backup.ts"
import { type BackupManifest, type NodeBackup, readManifest } from "../../node/admin/backup-manifest.ts"
import { readWhole } from "../../runtime/disk.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { sstablePath } from "../../storage/directory/data-directory.ts"
import { replaceFile } from "../recovery/generated/file-faults.ts"
import { askParts, commandPorts } from "../simulated/commands.ts"
import { run } from "../simulated/members.ts"

type Answer = Record<string, unknown>
type Relay = (verb: string, query: URLSearchParams, ask: () => Promise<Answer>) => Promise<Answer>

const TABLES = ["a", "b", "c", "d", "e", "f"]
const ROWS = 40
const same: Relay = (_verb, _query, ask) => ask()

/** One node with a file of version 4 and several blocks in each table. */
async function start() {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1 })
  const disk = cluster.simulation.disk(99)
  const ports = commandPorts(disk, cluster.simulation.clock)
  const cql = (text: string) => run(cluster, 1, text)
  await cql("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  for (const name of TABLES) {
    await cql(`CREATE TABLE ks.${name} (k int PRIMARY KEY, v text) WITH default_time_to_live = 86400`)
    for (let k = 0; k < ROWS; k++)
      await cql(
        `INSERT INTO ks.${name} (k, v) VALUES (${k}, '${createHash("sha512").update(`${k}`).digest("hex").repeat(4)}')`,
      )
  }
  const targetsWith = (relay: Relay) => [
    {
      host: "1",
      port: "7199",
      send: (verb: string, query: URLSearchParams, body?: Buffer) =>
        relay(verb, query, () => askParts(cluster.node(1).parts, verb, query, body)),
    },
  ]
  const backUp = async (relay: Relay): Promise<BackupManifest> => {
    await cluster.wait(takeBackup(targetsWith(relay), "backup", ports))
    return readManifest("backup", disk)
  }
  const nodeDisk = () => cluster.node(1).parts.ports.disk
  return { cluster, disk, backUp, nodeDisk }
}

test("the command copies files that it cannot read, and records the format that their node names", async () => {
  const { disk, backUp } = await start()
  // The files of this later release have every byte inverted.
  const files = new Map<string, Buffer>()
  const taken = backUp(async (verb, query, ask) => {
    const answer = await ask()
    if (verb === "backupsnapshot")
      return {
        ...answer,
        format: 99,
        tables: (answer as unknown as NodeBackup).tables.map((info) => ({ ...info, format: 3 })),
      }
    if (verb !== "backupread") return answer
    const key = query.get("table")!
    if (query.has("digest")) return { sha256: createHash("sha256").update(files.get(key)!).digest("hex") }
    files.set(key, Buffer.from(Buffer.from(answer["base64"] as string, "base64").map((byte) => ~byte)))
    return { base64: files.get(key)!.toString("base64") }
  })
  await expect(taken).rejects.toThrow("99")
  const { format, gaps } = JSON.parse(readWhole(disk, "backup/backup.json").toString())
  expect([format, gaps, files.size]).toEqual([99, undefined, TABLES.length])
})

/** Presents the node's files as those of a later release. */
const later: Relay = async (verb, _query, ask) => {
  const answer = await ask()
  if (verb !== "backupsnapshot") return answer
  return { ...answer, tables: (answer as unknown as NodeBackup).tables.map((info) => ({ ...info, format: 3 })) }
}

test.for([
  ["differs from the node's file", (base64: string) => `AAAA${base64.slice(4)}`],
  ["has 0 of", () => ""],
] as const)("a copy of a later format fails the backup if it %s", async ([message, change]) => {
  const { backUp } = await start()
  const taken = backUp(async (verb, query, ask) => {
    const answer = await later(verb, query, ask)
    return typeof answer["base64"] === "string" ? { base64: change(answer["base64"]) } : answer
  })
  await expect(taken).rejects.toThrow(message)
})

test.for([
  ["known", same],
  ["later", later],
] as const)("a file of a %s format that is damaged just before it is copied fails the backup", async ([, relay]) => {
  const { cluster, backUp, nodeDisk } = await start()
  let isDamaged = false
  const taken = backUp((verb, query, ask) => {
    if (verb === "backupread" && !isDamaged) {
      isDamaged = true
      const folder = cluster.node(1).store.operations!.snapshotFolder(query.get("tag")!, Number(query.get("table")))
      const path = sstablePath(folder, Number(query.get("number")))
      replaceFile(nodeDisk(), path, readWhole(nodeDisk(), path).fill(0, 100, 110))
    }
    return relay(verb, query, ask)
  })
  await expect(taken).rejects.toThrow("Too few intact replicas")
})
