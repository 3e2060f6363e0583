// `nodetool forcerecovery`, and the formatting of its report on what may have been lost.
import type { Command } from "commander"
import type { RecoveryReport } from "../../node/admin/force-recovery.ts"
import type { KeyspaceLoss } from "../../node/admin/possible-losses.ts"
import type { Ask } from "../../node/admin/admin-client.ts"
import { addReport } from "./report.ts"

export function addRecoveryVerb(tool: Command, ask: Ask): void {
  addReport<RecoveryReport, { readonly dryRun?: boolean }>(
    tool,
    ask,
    {
      name: "forcerecovery <lost...>",
      description: "recover after a majority of the voters is permanently lost; takes their addresses or host ids",
      options: [["--dry-run", "print what may be lost, and change nothing"]],
      parameters: (words, { dryRun }) => [
        ...words.map((word) => ["lost", word] as const),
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
      : "The lost nodes are fenced. Replace each of them, or run nodetool removenode for it; then run nodetool repair --full.",
  ]
  return `${lines.join("\n")}\n`
}

function lossLines({ keyspace, allData, quorumWrites, weakerWrites }: KeyspaceLoss): string[] {
  const shares: readonly (readonly [number, string])[] = [
    [allData, "all data"],
    [quorumWrites, "writes acknowledged at QUORUM"],
    [weakerWrites, "writes acknowledged below QUORUM"],
  ]
  return shares
    .filter(([share]) => share > 0)
    .map(([share, what]) => `  ${keyspace}: ${what}, in ${Math.max(0.1, 100 * share).toFixed(1)}% of the ring`)
}
