// Ways to break the transaction protocol, each of which leaves out one of its rules.
import type { PlantedBug } from "./planted-bug.ts"

const FOLDER = "coordinator/transactions"
const PROTOCOL = "cluster-tests/transactions/protocol.slow.test.ts"
const VIEWS = "cluster-tests/transactions/views.slow.test.ts"
const SCANS = "cluster-tests/transactions/serial-scans.slow.test.ts"
const FAULTS = "cluster-tests/transactions/on-commit-faults.slow.test.ts"

/** `test` is as in view-bugs.ts. */
export const TRANSACTION_BUGS: readonly PlantedBug[] = [
  {
    name: "no-view-intents",
    description: "Writers do not lock view keys.",
    file: `${FOLDER}/attempt.ts`,
    right: "await locks.acquireEntries(this.writes.viewPartitions)",
    wrong: "",
    test: [VIEWS, "claim one key"],
  },
  {
    name: "unconfirmed-read",
    description: "A reader does not check that it has kept its locks.",
    file: `${FOLDER}/transaction-run.ts`,
    right: "await isLaneOpen(this.#quorums, lane.key)",
    wrong: "true",
    test: [PROTOCOL, "lost its locks"],
  },
  {
    name: "clear-without-decision",
    description: "A timeout removes a lock without aborting its holder.",
    file: `${FOLDER}/recovery.ts`,
    right: "await abort(quorums, intent)",
    wrong: '"aborted"',
    test: [PROTOCOL, "stalls at the step decide"],
  },
  {
    name: "read-beside-look",
    description: "Rows are read before the locks are granted.",
    file: `${FOLDER}/attempt.ts`,
    right: "    await Promise.all([\n      ...body.writes",
    wrong: "    void Promise.allSettled([\n      ...body.writes",
    more: [{ file: `${FOLDER}/attempt.ts`, right: "await this.#locks.acquire({ table, key }, MODE.read)", wrong: "" }],
    test: [PROTOCOL, "only after its lock"],
  },
  {
    name: "clear-during-apply",
    description: "Locks are released before the writes are applied.",
    file: `${FOLDER}/transaction-run.ts`,
    right: "await apply(quorums, record,",
    wrong: "void clear(quorums, record.locks, owner); await apply(quorums, record,",
    test: [PROTOCOL, "stalls at the step rows"],
  },
  {
    name: "unsynced-intents",
    description: "A power loss removes locks.",
    file: `${FOLDER}/intents.ts`,
    right: "isSynced: true",
    wrong: "isSynced: false",
    test: [PROTOCOL, "locks survive"],
  },
  {
    name: "timestamp-from-clock",
    description: "A write's timestamp ignores those in its row.",
    file: `${FOLDER}/attempt.ts`,
    right: "if (micros < minMicros)",
    wrong: "if (false)",
    test: [PROTOCOL, "clock that is ahead"],
  },
  {
    name: "changed-cells-only",
    description: "Replicas receive changes instead of whole rows.",
    file: `${FOLDER}/write-set.ts`,
    right: "for (const { after } of changes) writer.row(stored(after))",
    wrong:
      "for (const { before, after } of changes) writer.row({ ...after, cells: after.cells.filter((cell) => !before?.cells.includes(cell)) })",
    test: [VIEWS, "two versions"],
  },
  {
    name: "early-lane-reuse",
    description: "A commit is overwritten before it is applied.",
    file: `${FOLDER}/transaction-run.ts`,
    right: "      if (isOpen) lanes.release(lane)\n",
    wrong: "",
    more: [
      {
        file: `${FOLDER}/transaction-run.ts`,
        right: "      isOpen = rows.length",
        wrong: "lanes.release(lane); isOpen = rows.length",
      },
    ],
    test: [PROTOCOL, "kept until it is applied"],
  },
  {
    name: "no-recovery",
    description: "The locks of a dead coordinator stay.",
    file: `${FOLDER}/blockers.ts`,
    right: "waitedMs < timeoutMs()",
    wrong: "true",
    test: [PROTOCOL, "dies at the step decide"],
  },
  {
    name: "old-key-left-to-replicas",
    description: "A commit does not wait until a row has left its old view key.",
    file: `${FOLDER}/write-set.ts`,
    right: "[before, after].flatMap",
    wrong: "[after].flatMap",
    test: [VIEWS, "leaves its old key"],
  },
  {
    name: "view-from-one-source",
    description: "A view is streamed from one replica.",
    file: "coordinator/moves/ownership-copy.ts",
    right: "this.#sources(table.keyspace, table, range)",
    wrong: "(await this.#sources(table.keyspace, table, range))?.slice(0, table.view === null ? 9 : 1) ?? null",
    test: [VIEWS, "another is removed"],
  },
  {
    name: "joined-running-wait",
    description: "A read shares a wait that began before its write.",
    file: "coordinator/views/waits/shared-waits.ts",
    right: "const callers = queue.next\n",
    wrong: "const callers = known?.running ?? queue.next\n",
    test: [FAULTS],
  },
  {
    name: "no-table-lock",
    description: "Writers ignore serial_scans.",
    file: `${FOLDER}/attempt.ts`,
    right: "if (!hasSerialScans(table.descriptor)) return granted",
    wrong: "return granted",
    test: [SCANS, "scan for a value"],
  },
  {
    name: "no-second-wait",
    description: "A reader does not wait for stages once it has locked their tables.",
    file: `${FOLDER}/attempt.ts`,
    right: "await this.#preparation.waitForStages()",
    wrong: "{}",
    test: [SCANS, "between its first wait"],
  },
  {
    name: "undrained-writers",
    description: "A reader overlooks the transactions that began before its lock existed.",
    file: `${FOLDER}/ready-locks.ts`,
    right: "await drainKeyspace(quorums)",
    wrong: "",
    test: [SCANS, "half applied"],
  },
  {
    name: "unconfirmed-table-lock",
    description: "A reader does not notice that writers have stopped taking its lock.",
    file: `${FOLDER}/attempt.ts`,
    right: "await locks.announceAgain(scanned[0], keys)",
    wrong: "{}",
    test: [SCANS, "has not heard"],
  },
]
