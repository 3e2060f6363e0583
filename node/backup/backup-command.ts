// `belvedere backup` and `belvedere restore`. Exit codes: 1 for wrong usage, 2 when it could not be done.
import { Command } from "commander"
import { DEFAULTS, parseEndpoint } from "../settings/config.ts"
import { type Target, askNode, run } from "../nodetool/ask.ts"
import type { ListedMember } from "../nodetool/member-verbs.ts"
import { sizeText } from "../nodetool/text.ts"
import { directoryPath } from "../path-option.ts"
import { restoreBackup, verifyViews } from "./restore-backup.ts"
import { takeBackup } from "./take-backup.ts"

export async function runBackupCommand(words: readonly string[]): Promise<void> {
  await commandOf("backup", "copy a whole cluster, as it is at one moment, into a new directory")
    .option("--hosts <list>", "address:port of the admin ports of all nodes, where they are not the nodes' addresses with one port")
    .action((directory: string, options: Target & { hosts?: string }) => run(async () => {
      const targets = await targetsOf(options)
      const { bytes, heldMs } = await takeBackup(targets, directory)
      console.log(`Backed up ${sizeText(bytes)} of ${targets.length} nodes to ${directory}; clients waited for at most ${heldMs} ms`)
    }))
    .parseAsync(words, { from: "user" })
}

export async function runRestoreCommand(words: readonly string[]): Promise<void> {
  await commandOf("restore", "bring a backup into a new cluster of any size")
    .option("--replication-factor <count>", "of every keyspace, in each data centre; as in the backup unless given")
    .action((directory: string, options: Target & { replicationFactor?: string }) => run(async () => {
      const { rows, manifest } = await restoreBackup(options, directory, options.replicationFactor ?? null)
      console.log(`Restored the backup of ${manifest.takenAt}: ${rows} rows, each replica's copy counted`)
      for await (const view of verifyViews(options, manifest)) console.log(`Built and verified ${view}`)
    }))
    .parseAsync(words, { from: "user" })
}

function commandOf(name: string, description: string): Command {
  return new Command(name).description(description).helpOption("--help")
    .argument("<directory>", "of the backup, on this machine", directoryPath)
    .option("-h, --host <host>", "admin address of a node", "127.0.0.1")
    .option("-p, --port <port>", "its admin port", String(DEFAULTS.adminPort))
}

async function targetsOf({ host, port, hosts }: Target & { hosts?: string }): Promise<Target[]> {
  if (hosts !== undefined) {
    return hosts.split(",").map((text) => parseEndpoint(text, Number(port))).map((each) => ({ host: each.address, port: String(each.port) }))
  }
  const { members, self } = (await askNode({ host, port }, "status", [])) as { members: ListedMember[]; self: string }
  if (new Set(members.map(({ address }) => address)).size < members.length) throw new Error("Nodes share an address: name their admin ports with --hosts")
  return members.map(({ hostId, address }) => ({ host: hostId === self ? host : address, port }))
}
