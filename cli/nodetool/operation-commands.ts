// `nodetool operations` and `nodetool canceloperation`. Both cover the whole cluster through any one node.
import type { Command } from "commander"
import type { Requester } from "../../node/admin/admin-client.ts"
import type { OperationRow } from "../../node/operations/operation.ts"
import { addReport } from "./report.ts"
import { columns } from "./text.ts"

const HEADER = ["Id", "Node", "Table", "State", "Done", "Left", "Detail"]

export function addOperationCommands(tool: Command, ask: Requester): void {
  addReport(tool, ask, { name: "operations", description: "list the long operations of the whole cluster" }, listText)
  addReport<{ readonly cancelled: string; readonly effect: string; readonly undone: readonly string[] }>(
    tool,
    ask,
    {
      name: "canceloperation",
      arguments: [["<id>", "its id, as operations prints it"]],
      description: "cancel a listed operation on any node, or say what to do instead",
      parameters: ([id = ""]) => [["id", id]],
    },
    ({ cancelled, effect, undone }) =>
      [`${cancelled}. ${effect}`, ...undone].map((each) => `Cancelled ${each}.\n`).join(""),
  )
}

function listText({ operations }: { readonly operations: readonly OperationRow[] }): string {
  const rows = operations.filter(({ kind }) => kind !== "unknown").map(cellsOf)
  const warnings = operations.filter(({ kind }) => kind === "unknown").map(({ detail }) => `Warning: ${detail}.\n`)
  return `${rows.length === 0 ? "No operations are listed." : columns([HEADER, ...rows], "  ")}\n${warnings.join("")}`
}

function cellsOf(row: OperationRow): string[] {
  return [
    row.id,
    row.node ?? "all",
    [row.keyspace_name, row.table_name].filter(Boolean).join(".") || "-",
    row.state,
    row.progress_percent === null ? "-" : `${row.progress_percent.toFixed(1)}%`,
    row.remaining_seconds === null ? "-" : durationText(row.remaining_seconds),
    [row.detail, row.waits_for && `waits for: ${row.waits_for}`].filter(Boolean).join("; "),
  ]
}

function durationText(seconds: number): string {
  if (seconds < 120) return `${seconds} s`
  return seconds < 7200 ? `${Math.round(seconds / 60)} min` : `${(seconds / 3600).toFixed(1)} h`
}
