// `nodetool repair`. Like Cassandra's, it starts a repair and prints the node's progress messages until the repair
// ends.
import type { Command } from "commander"
import { type PrintingRequester, type Parameters, run } from "../../node/admin/admin-client.ts"

interface RepairOptions {
  readonly full: boolean
  readonly partitionerRange: boolean
  readonly startToken?: string
  readonly endToken?: string
  readonly inHosts?: string
  readonly inDc?: string
}

interface Progress {
  readonly state: "running" | "completed" | "failed"
  readonly lines: readonly { readonly atMs: number; readonly text: string }[]
}

const POLL_MS = 200

export function addRepairCommand(tool: Command, ask: PrintingRequester): void {
  tool
    .command("repair")
    .argument("[keyspace]", "only this keyspace (default: all that are replicated, except system_distributed)")
    .argument("[tables...]", "only these tables of it (default: all)")
    .description("synchronize the replicas of tables; views are repaired through their base tables")
    .option("--full", "also compare data that has not been written since its last repair (-full)", false)
    .option("--partitioner-range", "repair only this node's primary ranges (-pr)", false)
    .option("--start-token <token>", "repair only tokens after this one (-st)")
    .option("--end-token <token>", "repair only tokens up to and including this one (-et)")
    .option("--in-hosts <addresses>", "repair only among these nodes (-hosts)", appendWithComma)
    .option("--in-dc <names>", "repair only among the nodes of these data centres (-dc)", appendWithComma)
    .option("--sequential", "accepted for compatibility (-seq); ranges are always repaired one at a time")
    .action((keyspace: string | undefined, tables: string[], options: RepairOptions) =>
      run(() => repair(ask, keyspace, tables, options)),
    )
}

function appendWithComma(more: string, before?: string): string {
  return before === undefined ? more : `${before},${more}`
}

async function repair(
  ask: PrintingRequester,
  keyspace: string | undefined,
  tables: readonly string[],
  options: RepairOptions,
): Promise<void> {
  const keyspaces =
    keyspace === undefined
      ? ((await ask("repair", [])) as unknown as { keyspaces: readonly string[] }).keyspaces
      : [keyspace]
  const common: Parameters = [
    ...(options.full ? [["full", "true"] as const] : []),
    ...(options.partitionerRange ? [["primary-range", "true"] as const] : []),
    ...(options.startToken === undefined ? [] : [["start-token", options.startToken] as const]),
    ...(options.endToken === undefined ? [] : [["end-token", options.endToken] as const]),
    ...(options.inHosts === undefined ? [] : [["hosts", options.inHosts] as const]),
    ...(options.inDc === undefined ? [] : [["data-centers", options.inDc] as const]),
    ...tables.map((table) => ["table", table] as const),
  ]
  for (const name of keyspaces) {
    const { command } = (await ask("repair", [["keyspace", name], ...common])) as { command: number | null }
    if (command === null) print(ask, Date.now(), `Replication factor is 1. No repair is needed for keyspace '${name}'`)
    else await follow(ask, command)
  }
}

/** Prints a repair's progress messages until it ends. Throws if the repair fails. */
async function follow(ask: PrintingRequester, command: number): Promise<void> {
  for (let from = 0; ;) {
    const { state, lines } = (await ask("repairprogress", [
      ["command", String(command)],
      ["from", String(from)],
    ])) as unknown as Progress
    for (const { atMs, text } of lines) print(ask, atMs, text)
    from += lines.length
    if (state === "failed") {
      const reason =
        lines.findLast(({ text }) => text.includes("failed with error"))?.text ?? `Repair command #${command} failed`
      throw new Error(
        `Repair job has failed with the error message: ${reason}. Check the logs on the repair participants for further details`,
      )
    }
    if (state === "completed") return
    await new Promise((resolve) => setTimeout(resolve, POLL_MS))
  }
}

function print(ask: PrintingRequester, atMs: number, text: string): void {
  const at = new Date(atMs - new Date(atMs).getTimezoneOffset() * 60_000).toISOString()
  ask.print(`[${at.slice(0, 10)} ${at.slice(11, 19)},${at.slice(20, 23)}] ${text}\n`)
}
