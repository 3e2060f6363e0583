// The nodetool commands for table maintenance: flush, compact, compactionstats and verify.
import type { Command } from "commander"
import { type PrintingRequester, run, tableParameters } from "../../node/admin/admin-client.ts"
import { ANY_KEYSPACE, ANY_TABLES, argumentOf } from "./common-arguments.ts"
import { addReport } from "./report.ts"
import { columns, sizeText } from "./text.ts"

/** One entry of the `compactionstats` response. Property names are part of the JSON format. */
interface ListedCompaction {
  readonly id: string
  readonly reason: string
  readonly keyspace: string | null
  readonly table: string | null
  readonly doneBytes: number
  readonly totalBytes: number
}

export function addTableCommands(tool: Command, ask: PrintingRequester): void {
  for (const [verb, description] of [
    ["flush", "write memtables to SSTables"],
    ["compact", "merge each table's SSTables"],
  ] as const) {
    tool
      .command(verb)
      .addArgument(argumentOf(ANY_KEYSPACE))
      .addArgument(argumentOf(ANY_TABLES))
      .description(description)
      .action((keyspace, tables) => run(async () => void (await ask(verb, tableParameters(keyspace, tables)))))
  }
  addReport<{ compactions: readonly ListedCompaction[] }, { humanReadable?: boolean }>(
    tool,
    ask,
    {
      name: "compactionstats",
      description: "list the running compactions",
      options: [["-H, --human-readable", "display bytes in human readable form"]],
    },
    ({ compactions }, { humanReadable }) => {
      const header = ["id", "compaction type", "keyspace", "table", "completed", "total", "unit", "progress"]
      const size = (bytes: number): string => (humanReadable === true ? sizeText(bytes) : String(bytes))
      const rows = compactions.map(({ id, reason, keyspace, table, doneBytes, totalBytes }) => [
        id,
        reason,
        keyspace ?? "",
        table ?? "",
        size(doneBytes),
        size(totalBytes),
        "bytes",
        `${((100 * doneBytes) / Math.max(totalBytes, 1)).toFixed(2)}%`,
      ])
      return `pending tasks: ${compactions.length}\n${rows.length === 0 ? "" : `${columns([header, ...rows])}\n`}`
    },
  )
  tool
    .command("verify")
    .addArgument(argumentOf(ANY_KEYSPACE))
    .addArgument(argumentOf(ANY_TABLES))
    .description("read every byte of the tables' SSTables, and exit with code 2 if one is damaged")
    .action((keyspace, tables) =>
      run(async () => {
        const { files } = (await ask("verify", tableParameters(keyspace, tables))) as {
          files: { path: string; bytes: number; problem: string | null }[]
        }
        const damaged = files.filter(({ problem }) => problem !== null)
        for (const { problem } of damaged) process.stderr.write(`${problem}\n`)
        ask.print(
          `Verified ${files.length} SSTables, ${files.reduce((sum, { bytes }) => sum + bytes, 0)} bytes; ${damaged.length} damaged\n`,
        )
        if (damaged.length > 0) process.exitCode = 2
      }),
    )
}
