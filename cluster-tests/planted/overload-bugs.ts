// Limits that count requests or seconds, where time or progress must count. Only a slow node or link shows these bugs.
import type { PlantedBug } from "./planted-bug.ts"

const TESTS = "cluster-tests/overload/overload.slow.test.ts"

export const OVERLOAD_BUGS: readonly PlantedBug[] = [
  {
    name: "turn-counts-requests",
    description: "A node starts all batches of a load in one turn, and its peers close their links meanwhile.",
    file: "cql/protocol/admission.ts",
    right: "const MAX_STARTING_MS = 50",
    wrong: "const MAX_STARTING_MS = Infinity",
    test: [TESTS, "from a bulk load, "],
  },
  {
    name: "held-work-starts-at-once",
    description: "The requests that have waited for a lease all start in one turn.",
    file: "runtime/turn-queue.ts",
    right: "const MAX_TURN_MS = 50",
    wrong: "const MAX_TURN_MS = Infinity",
    test: [TESTS, "waits for a lease"],
  },
  {
    name: "background-work-repeats",
    description:
      "Hints and other background work are sent again while they are on their way, and keep a slow link full.",
    file: "node/wiring/wire-cluster.ts",
    right: "members.heartbeats.isReachable(node)",
    wrong: "false",
    test: [TESTS, "with hints"],
  },
]
