// `nodetool voters` and `nodetool setvoterdatacenter`. See docs/operations/membership.md.
import type { Command } from "commander"
import type { Requester } from "../../node/admin/admin-client.ts"
import type { VoterReport } from "../../node/admin/voter-operations.ts"
import { addReport } from "./report.ts"
import { columns } from "./text.ts"

export function addVoterCommands(tool: Command, ask: Requester): void {
  addReport<VoterReport>(
    tool,
    ask,
    { name: "voters", description: "list the voters of the metadata log, and the data centre that holds most of them" },
    votersText,
  )
  addReport<unknown, { readonly clear?: boolean }>(
    tool,
    ask,
    {
      name: "setvoterdatacenter",
      arguments: [["[datacenter]", "the data centre that can then change schema and membership without the others"]],
      description: "keep a majority of the voters in one data centre",
      options: [["--clear", "let the cluster place the voters again"]],
      parameters: (args, { clear }) => [
        ...args.map((name) => ["datacenter", name] as const),
        ...(clear === true ? [["clear", ""] as const] : []),
      ],
    },
    () => "",
  )
}

function votersText({ voters, members, majorityDataCenter, chosenDataCenter }: VoterReport): string {
  // A node of 0.9.0 reports only the addresses.
  if (!Array.isArray(members)) return `${voters.join("\n")}\n`
  const rows = members.map(({ endpoint, dataCenter, rack, isUp }) => [endpoint, dataCenter, rack, isUp ? "Up" : "Down"])
  const lines = [
    columns([["Address", "Datacenter", "Rack", "Status"], ...rows], "  "),
    "",
    `Majority in: ${majorityDataCenter ?? "no single data centre"}`,
    `Chosen data centre: ${chosenDataCenter ?? "none"}`,
  ]
  return `${lines.join("\n")}\n`
}
