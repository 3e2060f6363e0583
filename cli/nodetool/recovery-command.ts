// `nodetool forcerecovery`, and the formatting of its report on what may have been lost.
//
// Belvedere orders schema and membership changes in a Raft log, in which an epoch is a position. This command makes
// that log usable again after a majority of its voters has been lost permanently. See docs/operations/recovery.md.
import type { Command } from "commander"
import type { RecoveryReport } from "../../node/admin/force-recovery.ts"
import type { KeyspaceLoss } from "../../node/admin/possible-losses.ts"
import type { Requester } from "../../node/admin/admin-client.ts"
import { addReport } from "./report.ts"

export function addRecoveryCommand(tool: Command, ask: Requester): void {
  addReport<RecoveryReport, { readonly dryRun?: boolean }>(
    tool,
    ask,
    {
      name: "forcerecovery",
      arguments: [["<lost...>", "addresses or host ids of the lost nodes"]],
      description: "recover after a majority of the voters is permanently lost",
      options: [["--dry-run", "print what may be lost, and change nothing"]],
      parameters: (args, { dryRun }) => [
        ...args.map((arg) => ["lost", arg] as const),
        ...(dryRun === true ? [["dry-run", ""] as const] : []),
      ],
    },
    reportText,
  )
}

function reportText({ isDryRun, epoch, lost, survivors, down, keyspaces }: RecoveryReport): string {
  const lines = [
    `Survivors: ${survivors.join(", ")}`,
    `Lost: ${lost.join(", ")}`,
    ...(down.length === 0 ? [] : [`Down, and rejected on return if their metadata is newer: ${down.join(", ")}`]),
    "What may have been lost:",
    `  changes of schema, roles and topology after epoch ${epoch}`,
    ...keyspaces.flatMap(lossLines),
    isDryRun
      ? "This was a dry run. Nothing has changed."
      : "The lost nodes are fenced. Replace each of them, or run nodetool removenode for it; then run nodetool repair --full --machine.",
  ]
  return `${lines.join("\n")}\n`
}

function lossLines({ keyspace, allData, quorumWrites, weakerWrites }: KeyspaceLoss): string[] {
  const fractions: readonly (readonly [number, string])[] = [
    [allData, "all data"],
    [quorumWrites, "writes acknowledged at QUORUM"],
    [weakerWrites, "writes acknowledged below QUORUM"],
  ]
  return fractions
    .filter(([fraction]) => fraction > 0)
    .map(([fraction, what]) => `  ${keyspace}: ${what}, in ${Math.max(0.1, 100 * fraction).toFixed(1)}% of the ring`)
}
