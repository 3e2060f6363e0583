// The classic bugs of a replicated store. Each lists the scenario that it makes fail, and a pattern for the failure
// message.
import type { PlantedBug } from "./planted-bug.ts"

export const STORE_BUGS: readonly (PlantedBug & { readonly scenario: string; readonly symptom: RegExp })[] = [
  {
    name: "skipped-fsync",
    test: ["storage/log/commit-log.test.ts"],
    scenario: "power-loss",
    symptom: /is lost|acknowledged|that was synced/,
    file: "storage/log/commit-log-sync.ts",
    right: ";(segment.file as WriteFile).sync((error) => {",
    wrong: "Promise.resolve(null).then((error) => {",
  },
  {
    name: "ack-before-quorum",
    test: ["cluster-tests/replication/replication.test.ts"],
    scenario: "quorum-overlap",
    symptom: /is lost/,
    file: "coordinator/writes/write-record.ts",
    right: "this.received < this.required",
    wrong: "this.received < this.required - 1",
  },
  {
    name: "lost-hint",
    test: ["coordinator/hints/hints.test.ts"],
    scenario: "hints",
    symptom: /but got nothing/,
    file: "coordinator/hints/hints.ts",
    right: "peer.append(mutation,",
    wrong: "if (nowMicros % 7 !== 0) peer.append(mutation,",
  },
  {
    name: "reused-ballot",
    test: ["coordinator/paxos/ballots.test.ts"],
    scenario: "contended-conditions",
    symptom: /balances|applied|counts/,
    file: "coordinator/paxos/ballots.ts",
    right: "return { micros, node:",
    wrong: "return newest !== null && micros % 2 === 0 ? newest : { micros, node:",
  },
  {
    name: "forgotten-obligation",
    test: ["coordinator/views/view-manager.test.ts"],
    scenario: "owed-view-rows",
    symptom: /(missing|ghost) row/,
    file: "coordinator/views/view-manager.ts",
    right: "this.#replayed.push({ bytes, position })",
    wrong: "return",
  },
  {
    name: "early-purge",
    test: ["storage/compaction/purging.test.ts"],
    scenario: "tombstone-outlives-compaction",
    symptom: /but got 1/,
    file: "storage/tables/purge-fence.ts",
    right: "readAtSeconds - gcGraceSeconds, events.purgeableBefore?.(table.id) ?? Infinity",
    wrong: "readAtSeconds - gcGraceSeconds / 1000",
  },
]
