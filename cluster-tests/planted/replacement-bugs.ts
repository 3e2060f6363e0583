// Bugs in the switch from one version of a view to the next.
import type { PlantedBug } from "./planted-bug.ts"

export const REPLACEMENT_BUGS: readonly PlantedBug[] = [
  {
    name: "switch-before-build",
    description: "A new version becomes visible before it is built.",
    file: "coordinator/views/jobs/view-switches.ts",
    right: "for (const view of [...awaited, ...awaited]) await",
    wrong: 'for (const view of kind === "index" ? awaited : []) await',
    test: ["cluster-tests/lifecycle/rules.slow.test.ts", "keeps its old rows"],
  },
  {
    name: "readers-left-behind",
    description: "After a refresh, other views still read the old version.",
    file: "cql/views/stored/versions.ts",
    right: ".map((table) => renumbered(table, moved))",
    wrong: "",
    test: ["cluster-tests/lifecycle/rules.slow.test.ts", "order of pg_dump"],
  },
  {
    name: "inner-reader-not-rebuilt",
    description: "A refresh skips a view that reads one of the replaced stages.",
    file: "cql/views/stored/versions.ts",
    right: "if (isImmediate(reader)) group.add(ownerOf(reader, lookupOf(keyspace)))",
    wrong: "",
    test: ["cluster-tests/lifecycle/rules.slow.test.ts", "one of its inner results"],
  },
]
