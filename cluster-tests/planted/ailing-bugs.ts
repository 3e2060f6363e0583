// Work that waits for an ailing node, and requests through it that miss a change. Only a fault that lasts shows these bugs.
import type { PlantedBug } from "./planted-bug.ts"

const TESTS = "cluster-tests/scenarios/lasting-faults.slow.test.ts"

export const AILING_BUGS: readonly PlantedBug[] = [
  {
    name: "stage-needs-ailing",
    description: "A stage waits for every live replica, so one slow disk freezes it.",
    file: "coordinator/views/stages/stage-pages.ts",
    right: "const well = placement.read.filter((node) => !this.#cluster.isAiling(node))",
    wrong: "const well = placement.read",
    test: [TESTS, "stages beside"],
  },
  {
    name: "batch-needs-ailing",
    description: "A logged batch is stored on any live peers, so one full disk fails it.",
    file: "coordinator/batchlog/batch-log.ts",
    right: "const well = live.slice(0, view.orderByHealth(live))",
    wrong: "const well = live",
    test: [TESTS, "logged batches beside"],
  },
  {
    name: "full-replica-is-up",
    description: "View updates for a full replica count as back pressure, which in time rejects every write.",
    file: "coordinator/views/outbox/outbox-dispatcher.ts",
    right: "return this.#isAlive(target) && this.#options.liveness.canStore(target)",
    wrong: "return this.#isAlive(target)",
    test: ["cluster-tests/replication/ailing-nodes.slow.test.ts", "a full replica causes no back pressure"],
  },
  {
    name: "ailing-leader-stays",
    description: "A leader with a hung disk keeps leading, and blocks all schema changes.",
    file: "node/metadata/metadata-service.ts",
    right: "if (isAvoided) raft.resign()",
    wrong: "",
    test: [TESTS, "schema changes beside"],
  },
  {
    name: "lease-outlasts-change",
    description: "A node with a hung disk renews its lease for ever, and serves under a revoked grant.",
    file: "node/metadata/metadata-lease.ts",
    right: "Math.min(askedMs + LEASE_MS, this.#currentAsOfMs + MAX_LAG_MS)",
    wrong: "askedMs + LEASE_MS",
    test: ["cluster-tests/membership/leases.slow.test.ts", "whose disk hangs"],
  },
  {
    name: "ailing-lease-ignored",
    description: "A change does not wait for the last lease of a node that has just become ailing.",
    file: "node/metadata/metadata-service.ts",
    right: "((!isAlive(node) || mayLeaveOut(node)) && !this.#granted.mayBeLeased(node, term))",
    wrong: "mayLeaveOut(node) || (!isAlive(node) && !this.#granted.mayBeLeased(node, term))",
    test: ["cluster-tests/membership/leases.slow.test.ts", "gets the new TTL"],
  },
  {
    name: "paxos-awaits-ailing",
    description: "A round of Paxos that one replica rejects waits for an ailing one.",
    file: "coordinator/paxos/voters.ts",
    right: "const well = view.orderByHealth(ordered)",
    wrong: "const well = ordered.length",
    test: [TESTS, "contended conditions beside"],
  },
  {
    name: "ailing-counter-leader",
    description: "A coordinator chooses an ailing replica to lead a counter update.",
    file: "coordinator/counters/counter-writes.ts",
    right: "view.orderByHealth(alive)",
    wrong: "",
    test: [TESTS, "counters beside a full disk"],
  },
]
