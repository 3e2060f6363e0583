// Bugs in loading a table from a backup, a snapshot or SSTables.
import type { PlantedBug } from "./planted-bug.ts"

export const LOAD_BUGS: readonly PlantedBug[] = [
  {
    name: "purge-during-load",
    description: "A loaded tombstone is purged before the row that it deletes arrives.",
    file: "coordinator/purging/purge-policy.ts",
    right: "if (isLoading(table, metadata.current().schema)) return 0",
    wrong: "",
    test: ["cluster-tests/backup/loads.slow.test.ts", "a tombstone from one"],
  },
  {
    name: "load-resumes-after-truncate",
    description: "A resumed load skips the rows that TRUNCATE has removed.",
    file: "cli/load/load-tables.ts",
    right: "load?.progress?.truncationEpoch === truncationEpoch",
    wrong: "load?.progress !== undefined",
    test: ["cluster-tests/backup/loads.slow.test.ts", "an interrupted load"],
  },
  {
    name: "checkpoint-before-ack",
    description: "A load records progress for rows that no node has acknowledged.",
    file: "cli/load/send-rows.ts",
    right: "checkpoints.reached(next.mutation, await drain())",
    wrong: "checkpoints.reached(next.mutation, rows)",
    test: ["cluster-tests/backup/loads.slow.test.ts", "an interrupted load"],
  },
]
