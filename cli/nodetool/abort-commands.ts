// The nodetool commands that abort range movements; node/admin/abort-operations.ts is the server side.
// `removenode abort` is in member-commands.ts.
import type { Command } from "commander"
import { type ReportCommand, type SessionRequester, addReport } from "./report.ts"

type Options = Readonly<Partial<Record<"node" | "ip", string>>>

const NODE_OPTIONS: Pick<ReportCommand<Options>, "options" | "parameters"> = {
  options: [
    ["--node <id>", "the node's host id"],
    ["--ip <address>", "the node's address"],
  ],
  parameters: (_args, options) =>
    (["node", "ip"] as const).flatMap((name) => (options[name] === undefined ? [] : [[name, options[name]] as const])),
}

const COMMANDS: readonly ReportCommand<Options, unknown>[] = [
  { name: "abortmovement", description: "abort the range movement in progress, or else this node's rebuild" },
  { name: "abortbootstrap", description: "abort the join of a new node or of a replacement", ...NODE_OPTIONS },
  { name: "abortdecommission", description: "abort a decommission: the node keeps its ranges", ...NODE_OPTIONS },
  { name: "abortmove", description: "abort a move: the node keeps its token", ...NODE_OPTIONS },
  { name: "abortreplication", description: "abort an ALTER KEYSPACE and restore the previous replication" },
]

export function addAbortCommands(tool: Command, ask: SessionRequester): void {
  for (const verb of COMMANDS) addReport<Readonly<Record<string, unknown>>, Options>(tool, ask, verb, abortedText)
  addReport<Readonly<Record<string, unknown>>>(
    tool,
    ask,
    {
      name: "abortrebuild",
      description: "stop this node's rebuild",
      // A machine rebuilds one node at a time, so the others are idle.
      parameters: () => (ask.session === undefined ? [] : [["if-running", ""]]),
    },
    (response) => abortedText(response) || "No rebuild is in progress.\n",
  )
}

/** Formats the response to an abort. Returns "" if there was nothing to abort. */
export function abortedText({ aborted }: Readonly<Record<string, unknown>>): string {
  return typeof aborted === "string" ? `Aborted the ${aborted}.\n` : ""
}
