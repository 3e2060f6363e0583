// Planted bugs that only a sequence of operator actions exposes. `symptom` matches the failure that the operator
// workload reports when it finds the bug. It is null if the workload is not expected to find it.
import type { PlantedBug } from "./planted-bug.ts"

const DAMAGE_TEST = "cluster-tests/recovery/damage-regressions.slow.test.ts"
const LOST = /an acknowledged write is lost|a deleted row is back/

interface OperatorBug extends PlantedBug {
  readonly symptom: RegExp | null
  readonly needsDamage?: true
}

export const OPERATOR_BUGS: readonly OperatorBug[] = [
  {
    name: "too-few-sources",
    description: "Streaming counts its sources by the remaining replicas instead of the replication factor.",
    test: ["cluster-tests/membership/data-centres.slow.test.ts", "joins after a removal"],
    symptom: LOST,
    file: "coordinator/moves/copy-sources.ts",
    right: "readReplication(snapshot, keyspace), ordered)",
    wrong: "{ dataCenters: new Map(), factor: read.length }, ordered)",
  },
  {
    name: "displaced-spreading",
    description: "Spreading a keyspace without tables ends the former placement of one whose data is moving.",
    test: ["cluster-tests/membership/machine-placement.slow.test.ts", "spread beside"],
    // Only the workload `overlaps` spreads keyspaces.
    symptom: null,
    file: "coordinator/cluster/replication-changes.ts",
    right: "(state.release ?? 0) >= KEEPS_SPREADING_FROM_RELEASE",
    wrong: "false",
  },
  {
    name: "fresh-paxos-lifetime",
    description: "A resent Paxos commit lives for another gc_grace_seconds.",
    test: ["cluster-tests/paxos/paxos-lifetimes.slow.test.ts", "original expiry"],
    symptom: null,
    file: "coordinator/paxos/paxos-table.ts",
    right: "this.#set(columns[0], updateExpiresAt,",
    wrong: "this.#set(columns[0], this.#expirySeconds,",
    more: [
      {
        file: "coordinator/paxos/paxos-table.ts",
        right: "this.#nowSeconds < updateExpirySeconds(this.#table, proposal) ? proposal : empty",
        wrong: "proposal",
      },
      {
        file: "coordinator/paxos/commits.ts",
        right: "nowSeconds >= replayExpirySeconds(table, repair.commit)",
        wrong: "false",
      },
    ],
  },
  {
    name: "future-ballot-spreads",
    description: "A future ballot spreads to other partitions.",
    test: ["cluster-tests/paxos/wrong-clocks.test.ts", "ballot"],
    symptom: /a deleted row is back.*ks\.locks/,
    file: "coordinator/paxos/ballots.ts",
    right: "Math.max(this.#timestamps.nextMicros(),",
    wrong: "Math.max(this.#lastMicros + 1, this.#timestamps.nextMicros(),",
  },
  {
    name: "diverged-logs-admitted",
    description: "Nodes do not compare their metadata histories.",
    test: ["cluster-tests/recovery/restored-clusters.slow.test.ts", "different times"],
    symptom: /different schemas|never written to it/,
    file: "node/metadata/history.ts",
    right: "if (epoch > history.epoch) return false",
    wrong: "return false",
  },
  {
    name: "old-copy-checked-once",
    description: "An old disk copy is detected only at startup.",
    test: ["cluster-tests/recovery/stale-nodes.slow.test.ts", "comes up late"],
    symptom: LOST,
    file: "node/members/peer-checks.ts",
    right: "const verdict = this.#options.judge.judge(hello)",
    wrong: 'const found = this.#options.judge.judge(hello), verdict = found?.why === "old" ? null : found',
    more: [
      {
        file: "node/members/member-request.ts",
        right: "hello.hostId !== own.hostId",
        wrong:
          'hello.hostId !== own.hostId && !(requester.isReady && hello.verdict?.why === "old" && !hello.verdict.holder)',
      },
    ],
  },
  {
    name: "counter-led-by-former-owner",
    description: "A counter's leader does not check that it still owns the partition.",
    test: ["cluster-tests/membership/late-ownership.slow.test.ts", "counter update"],
    symptom: /is lost.*ks\.counters/,
    file: "coordinator/counters/counter-leader.ts",
    right: "placement === LOCAL_PLACEMENT || placement.read.includes(this.#self)",
    wrong: "true",
  },
  {
    name: "no-replica-left",
    description: "ALTER KEYSPACE may remove every replica.",
    test: ["cluster-tests/membership/data-centres.slow.test.ts", "without a replica"],
    symptom: LOST,
    file: "coordinator/cluster/stranded-data.ts",
    right: "willOwn(node) && factorOf(replication, node.dataCenter) > 0",
    wrong: "willOwn(node)",
  },
  {
    name: "purge-without-proof",
    description: "The grace period alone decides what is purged.",
    test: ["cluster-tests/repair/purge-proof.slow.test.ts", "CDC log is full"],
    symptom: /a tombstone was purged too early/,
    file: "coordinator/purging/purge-policy.ts",
    right: "const proven = needsProof(table) ? this.#provenBefore(table) : Infinity",
    wrong: "const proven = Infinity",
  },
  {
    name: "pending-replica-ignored",
    description: "A repair counts as proof while a node is joining.",
    test: ["cluster-tests/repair/purge-proof.slow.test.ts", "paused join"],
    symptom: /a tombstone was purged too early/,
    file: "coordinator/cluster/replica-set.ts",
    right: "own.flatMap(({ placement }) => movingNodes(placement))",
    wrong: "",
  },
  {
    name: "marks-ignored",
    description: "A replica serves reads of its incomplete ranges.",
    test: [DAMAGE_TEST, "purged"],
    symptom: /an incomplete replica counts|is lost|is back/,
    needsDamage: true,
    file: "storage/tables/store-damage.ts",
    right: "this.tables.has(command.table.id) && this.#reachesMark(command)",
    wrong: "false",
  },
  {
    name: "refill-without-discard",
    description: "A refill keeps the data from before the damage.",
    test: [DAMAGE_TEST, "purged"],
    symptom: /a deleted row is back/,
    needsDamage: true,
    file: "coordinator/damage/refill.ts",
    right: "await damage.discard(id, replaced, version, copied)",
    wrong: "void version",
  },
  {
    name: "assassinate-without-gaps",
    description: "The successors of an assassinated node count as complete at once.",
    test: [DAMAGE_TEST, "assassinated"],
    symptom: LOST,
    needsDamage: true,
    file: "node/admin/member-operations.ts",
    right: 'kind: "assassinate", node',
    wrong: 'kind: "remove", node',
  },
]
