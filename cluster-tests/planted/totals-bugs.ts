// Bugs in the totals that the replicas of a table keep.
import type { PlantedBug } from "./planted-bug.ts"

export const TOTALS_BUGS: readonly PlantedBug[] = [
  {
    name: "totals-past-agreement",
    description: "A replica's totals include writes that arrived after the replicas were compared.",
    file: "coordinator/views/totals/totals-server.ts",
    right: "undo(changes, ranges.counter, request, { plus, minus })",
    wrong: "",
    test: ["cluster-tests/totals/faults.slow.test.ts", "a row that arrives"],
  },
]
