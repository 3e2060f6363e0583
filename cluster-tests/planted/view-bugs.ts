// Known materialized view bugs of Cassandra and ScyllaDB, each expressed as the edit that would give Belvedere the same
// bug.
import type { PlantedBug } from "./planted-bug.ts"

/**
 * In each bug, `test` holds the test file that catches it and, optionally, a pattern for the titles of the tests to
 * run.
 */
export const VIEW_BUGS: readonly PlantedBug[] = [
  // 1. A single liveness marker stands for several unselected columns.
  {
    name: "one-liveness",
    file: "data/view-entry.ts",
    right: "cell.column !== shape.witness && isLiveCell(cell, nowSeconds))\n}",
    wrong: "shape.selectedColumns.has(cell.column) && isLiveCell(cell, nowSeconds))\n}",
    test: ["data/view-entry.test.ts", "^(?!golden)"],
  },
  // 2. Cells newer than the row marker survive a change of the view key.
  {
    name: "cells-survive-key-change",
    file: "data/view-entry.ts",
    right: "if (!hasContext(row, shape, context)) continue",
    wrong: "",
    test: ["data/view-entry.test.ts", "^(?!golden)"],
  },
  // 3. The result of merging tombstones depends on their order.
  {
    name: "unassociative-merge",
    file: "data/view-entry.ts",
    right: "deletion = strongerDeletion(deletion, row.deletion)",
    wrong: "deletion = row.deletion ?? deletion",
    test: ["data/view-entry.test.ts", "^(?!golden)"],
  },
  // 4. A new TTL does not remove the view row.
  {
    name: "ttl-update-ignored",
    file: "data/view-entry.ts",
    right: "compareCells(cell, greatest) > 0",
    wrong: "compareCells(cell, greatest) > 0 && cell.ttlSeconds === 0",
    test: ["data/view-entry.test.ts", "^(?!golden)"],
  },
  // 5. LIMIT and pages count hidden rows.
  {
    name: "hidden-rows-counted",
    file: "storage/read/read-run.ts",
    right: "return this.#visibility === null\n      ? isLiveRow",
    wrong: "return true ? isLiveRow",
    test: ["cluster-tests/views/view-reads.test.ts"],
  },
  // 6. A row stays in the view after it stops matching a filter on a regular column.
  {
    name: "filter-exit-unsent",
    file: "data/view-entry.ts",
    right: "[merged.row, incoming.row, existing?.row ?? null]",
    wrong: "[merged.row]",
    test: ["data/view-entry.test.ts", "^(?!golden)"],
  },
  // 7. With several non-key base columns in the view key, ghost rows remain at keys that mix old and new values.
  {
    name: "mixed-keys-unsent",
    file: "data/view-entry.ts",
    right: "shape.newKeys.length > 1 && existing !== null",
    wrong: "false",
    test: ["data/view-entry.test.ts", "^(?!golden)"],
  },
  // 8. After a crash, the base table has a write that the view lacks.
  {
    name: "base-without-view",
    file: "coordinator/views/view-manager.ts",
    right: "this.#replayed.push({ bytes, position })",
    wrong: "return",
    test: ["coordinator/views/view-manager.test.ts"],
  },
  // 9. Pending updates expire.
  {
    name: "pending-updates-expire",
    file: "coordinator/views/outbox/outbox-dispatcher.ts",
    right: "versions[index])) queue.wait(obligation)",
    wrong: "versions[index])) this.#events.complete(obligation)",
    test: ["coordinator/views/outbox/outbox.test.ts"],
  },
  // 10. Updates are dropped under overload.
  {
    name: "dropped-under-overload",
    file: "coordinator/views/outbox/outbox.ts",
    right: "this.overflow.spill(position.segment, record, ++this.#lastVersion)",
    wrong: "return",
    test: ["coordinator/views/outbox/overflow.test.ts"],
  },
  // 11. Updates go to the wrong replicas while nodes disagree about the ring.
  {
    name: "ring-disagreement",
    file: "coordinator/views/outbox/delivery.ts",
    right: "epoch === snapshot.epoch ? () => true",
    wrong: "true ? () => true",
    test: ["coordinator/views/outbox/delivery.test.ts", "older ownership"],
  },
  // 12. New replicas miss updates when the replication factor changes.
  {
    name: "new-replicas-skipped",
    file: "coordinator/views/outbox/outbox-dispatcher.ts",
    right: "if (obligation.owners.includes(owner)) continue",
    wrong: "continue",
    test: ["coordinator/views/outbox/outbox.test.ts"],
  },
  // 13. A flood of writes, such as from a repair, exhausts memory.
  {
    name: "unbounded-backlog",
    file: "coordinator/views/outbox/outbox.ts",
    right: "this.#load >= this.#maxOpen &&",
    wrong: "false &&",
    test: ["coordinator/views/outbox/overflow.test.ts"],
  },
  // 14. Repair between view replicas spreads ghost rows.
  {
    name: "view-only-repair",
    file: "coordinator/reads/read-merge.ts",
    right: 'table.kind === "view" || table.options',
    wrong: "table.options",
    test: ["cluster-tests/views/views.slow.test.ts", "without read repair"],
  },
  // 15. Deferred view updates are lost in a restart.
  {
    name: "staged-work-forgotten",
    file: "coordinator/views/view-manager.ts",
    right: "this.#replayedSegments.add(position.segment)",
    wrong: "return",
    test: ["coordinator/views/view-manager.test.ts"],
  },
  // 16. The read-before-write already sees the incoming row.
  {
    name: "read-sees-own-write",
    file: "coordinator/views/entries/derive.ts",
    right: "keysToNotify(base, view, existing,",
    wrong: "keysToNotify(base, view, merged,",
    test: ["coordinator/views/entries/derive.test.ts"],
  },
  // 17. The backfill misses rows that were written before the view was known.
  {
    name: "build-misses-rows",
    file: "coordinator/views/backfill/build-agreement.ts",
    right: "return answer.equals(",
    wrong: "return true || answer.equals(",
    test: ["cluster-tests/views/view-losses.slow.test.ts", "only some replicas"],
  },
  // 18. An update reaches a replica that does not have the view's schema yet.
  {
    name: "schema-race",
    file: "coordinator/views/outbox/delivery.ts",
    right: "({ epoch }) => epoch,\n        METADATA",
    wrong: "() => 0, METADATA",
    test: ["coordinator/views/outbox/delivery.test.ts", "catch"],
  },
  // 19. A base tombstone is purged before it has reached the view.
  {
    name: "purge-resurrects",
    file: "coordinator/views/outbox/outbox.ts",
    right: "if (baseOf(bytes) === base) tokens.push",
    wrong: "if (false) tokens.push",
    test: ["coordinator/views/outbox/outbox.test.ts"],
  },
  // 20. Pruning a ghost row deletes a row that a concurrent write has just made valid.
  {
    name: "prune-races-write",
    file: "storage/apply/scrubbed-rows.ts",
    right: "rows.filter(({ watch }) => watch.isUntouched)",
    wrong: "rows",
    test: ["storage/apply/scrubbed-rows.test.ts"],
  },
  // 21. An oversized view key is accepted.
  {
    name: "oversized-key",
    file: "coordinator/views/entries/key-limits.ts",
    right: "if (excess !== null)\n    throw",
    wrong: "if (false) throw",
    test: ["cluster-tests/views/view-keys.test.ts"],
  },
  // 22. A view row remains for a losing value that only a now dead replica had sent to the view.
  {
    name: "losing-value-unsent",
    file: "data/view-entry.ts",
    right: "keyValue(incoming.row, null, column)",
    wrong: "keyValue(merged.row, null, column)",
    test: ["data/view-entry.test.ts", "^(?!golden)"],
  },
  // 23. Rows whose view key has expired remain as ghost rows.
  {
    name: "expired-key-shown",
    file: "data/view-entry.ts",
    right: "liveValue(entry, contextColumn, nowSeconds)",
    wrong: "liveValue(entry, contextColumn, 0)",
    test: ["data/view-entry.test.ts", "^(?!golden)"],
  },
]
