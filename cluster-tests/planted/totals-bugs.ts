// Bugs in the totals that the replicas of a table keep.
import type { PlantedBug } from "./planted-bug.ts"

export const TOTALS_BUGS: readonly PlantedBug[] = [
  {
    name: "totals-past-agreement",
    file: "coordinator/views/totals/totals-server.ts",
    right: "undo(changes, ranges.counter, request, { plus, minus })",
    wrong: "",
    test: ["cluster-tests/totals/faults.slow.test.ts", "a row that arrives"],
  },
]
