// Bugs in the stages that store a view's intermediate results.
import type { PlantedBug } from "./planted-bug.ts"

export const STAGE_BUGS: readonly PlantedBug[] = [
  {
    name: "later-expiry-wins",
    description: "A group keeps its timer when it gets a row that expires sooner.",
    file: "coordinator/views/stages/expiry-timers.ts",
    right: "if (atMs >= (known ?? Infinity)) return",
    wrong: "if (known !== undefined || atMs === Infinity) return",
    test: ["cluster-tests/views/stage-rules.slow.test.ts", "expires before"],
  },
  {
    name: "null-result-unwritten",
    description: "A result that becomes null keeps its old value.",
    file: "coordinator/views/stages/row-differences.ts",
    right: "deletion: null, complexDeletions: [], cells }",
    wrong: "deletion: null, complexDeletions: [], cells: cells.filter(({ value }) => value !== null) }",
    test: ["cluster-tests/views/stage-rules.slow.test.ts", "becomes null"],
  },
  {
    name: "stale-result-unmarked",
    description: "A delayed write to a result is not compared with the inputs.",
    file: "coordinator/views/stages/dirty-marks.ts",
    right: "this.watches.touch(id, timestamp)\n    this.#mark(",
    wrong: "return this.watches.touch(id, timestamp)\n    this.#mark(",
    test: ["cluster-tests/views/stage-rules.slow.test.ts", "a stale write"],
  },
  {
    name: "votes-not-compared",
    description: "A replica writes its own result although the others have different inputs.",
    file: "coordinator/views/stages/agreed-update.ts",
    right: "votes.every((vote) => vote[index] === own)",
    wrong: "votes.every((vote) => vote[index] !== undefined)",
    test: ["cluster-tests/views/stage-batches.slow.test.ts", "from different inputs"],
  },
  {
    name: "deletion-reopens-bucket",
    description: "A deletion of a whole partition makes the stage compare, and delete, the rows of closed buckets.",
    file: "coordinator/views/fills/open-buckets.ts",
    right: "return this.keys.from(extent, Math.max(record.floorMs, Math.min(toMs, openMs)))",
    wrong: "return extent",
    more: [
      {
        file: "coordinator/views/fills/open-buckets.ts",
        right: "return this.isDecided(startMs) || nowMs >= closesAtMs(this.record, startMs)",
        wrong: "return !this.#buckets.isRegular(startMs)",
      },
    ],
    test: ["cluster-tests/fills/generated.slow.test.ts", "filled tables"],
  },
  {
    name: "restore-lists-nothing",
    description: "A restored table does not list the buckets since its backup.",
    file: "coordinator/views/fills/next-records.ts",
    right: "mergedIntervals([...closed.listed, ...lost, ...mixed])",
    wrong: "mergedIntervals([...closed.listed, ...mixed])",
    test: ["cluster-tests/fills/generated.slow.test.ts", "filled tables"],
  },
  {
    name: "refresh-trusts-expired-buckets",
    description: "A refresh of a time range overwrites rows whose readings have partly expired.",
    file: "coordinator/views/fills/refresh-pages.ts",
    right: '(loss ?? "corrected")',
    wrong: '"corrected"',
    test: ["cluster-tests/fills/generated.slow.test.ts", "filled tables"],
  },
]
