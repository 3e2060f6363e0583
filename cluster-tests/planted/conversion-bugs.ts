// Bugs in making an ordinary table transactional.
import type { PlantedBug } from "./planted-bug.ts"

const FAULTS = ["cluster-tests/transactions/conversion-faults.slow.test.ts"] as const

export const CONVERSION_BUGS: readonly PlantedBug[] = [
  {
    name: "conversion-skips-repair",
    file: "coordinator/conversions/node-step.ts",
    right: "repairs.sessions({ tables: [this.#table],",
    wrong: "repairs.sessions({ tables: [],",
    test: FAULTS,
  },
  {
    name: "conversion-skips-hints",
    file: "coordinator/conversions/node-step.ts",
    right: "this.#deps.hints.pendingPeers.map(",
    wrong: "[].map(",
    test: FAULTS,
  },
  {
    name: "conversion-skips-paxos",
    file: "coordinator/conversions/node-step.ts",
    right: "(key) => this.#finishPaxos(key)",
    wrong: "async () => {}",
    test: FAULTS,
  },
  {
    name: "conversion-skips-batches",
    file: "coordinator/batchlog/batch-replay.ts",
    right: "tablesOfBatch(batch).includes(table) &&",
    wrong: "false &&",
    test: FAULTS,
  },
  {
    name: "seal-admits-old-writes",
    file: "data/write-fence.ts",
    right: "createdEpoch < (schema",
    wrong: "Infinity < (schema",
    test: FAULTS,
  },
  {
    name: "fence-outlives-coordinator",
    file: "coordinator/conversions/fences.ts",
    right: "if (fence === undefined) return false",
    wrong: "if (fence?.node !== self) return false",
    test: FAULTS,
  },
]
