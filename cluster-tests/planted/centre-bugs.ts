// Planted bugs that only a cluster with several data centres exposes.
import type { PlantedBug } from "./planted-bug.ts"

const LEASE_TEST = "cluster-tests/membership/centre-leases.slow.test.ts"
const GLOBAL_TEST = "cluster-tests/centres/global-levels.slow.test.ts"
const UPKEEP_TEST = "cluster-tests/centres/home-upkeep.slow.test.ts"

export const CENTRE_BUGS: readonly PlantedBug[] = [
  {
    name: "home-poll-without-majority",
    description: "A node without a lease takes its own epoch for that of its data centre.",
    test: [LEASE_TEST, "without a warning"],
    file: "node/metadata/home-poll.ts",
    right: "maxOf([...epochs.values()], 0)",
    wrong: "0",
    more: [{ file: "node/metadata/metadata-service.ts", right: "this.#home.includes(node)", wrong: "false" }],
  },
  {
    name: "remote-epoch-stops-centre",
    description: "An epoch that a node has only heard of from another data centre makes it outdated.",
    test: [LEASE_TEST, "in one direction"],
    file: "node/metadata/metadata-service.ts",
    right: "this.#home.includes(node)",
    wrong: "true",
  },
  {
    name: "unchecked-beside-home",
    description: "A node that has lost the leader serves without asking its data centre.",
    test: [LEASE_TEST, "may be late"],
    file: "node/metadata/metadata-lease.ts",
    right: "this.#deps.home.isReachable || !this.#mayRunUnchecked",
    wrong: "!this.#mayRunUnchecked",
  },
  {
    name: "view-streamed-from-abroad",
    description: "A view is streamed from other data centres, whose entries no base replica at home would retract.",
    test: [UPKEEP_TEST, "from its own centre"],
    file: "coordinator/moves/copy-sources.ts",
    right: ".read.some(isSource) ? scope : snapshot",
    wrong: ".read.some(isSource) ? snapshot : snapshot",
  },
  {
    name: "lost-view-not-streamed",
    description: "A data centre that has lost its only replica of a view does not take the view from another.",
    test: [UPKEEP_TEST, "its only replica"],
    file: "coordinator/moves/copy-sources.ts",
    right: ".read.some(isSource) ? scope : snapshot",
    wrong: ".read.some(isSource) ? scope : scope",
  },
  {
    name: "result-repaired-across-centres",
    description: "Repair takes the different timestamps of two centres' results for damage.",
    test: [UPKEEP_TEST, "leaves the result tables"],
    file: "coordinator/repair/repairs.ts",
    right: "snapshot.scopeOf(table).ranges(",
    wrong: "snapshot.ranges(",
  },
  {
    name: "scope-changes-unnoticed",
    description: "A view's scope changes without the scrub that removes the entries of other centres.",
    test: [UPKEEP_TEST, "the upgrade removes"],
    file: "coordinator/cluster/snapshot.ts",
    right: "changesScope(state, changed)",
    wrong: "false",
  },
  {
    name: "global-wait-without-repair",
    description: "A wait at QUORUM leaves a centre without the writes that it has missed.",
    test: [GLOBAL_TEST, "centre has missed"],
    file: "coordinator/statements/repairing-wait.ts",
    right: "repairsBase || (!isLocal &&",
    wrong: "repairsBase || (false &&",
  },
  {
    name: "synchronous-view-stays-home",
    description: "A synchronous view retracts a row only in the centres whose replicas have held it.",
    test: [GLOBAL_TEST, "retracts the old key"],
    file: "data/views/derived-apart.ts",
    right: "!maintenanceOf(view).isSynchronous",
    wrong: "true",
  },
  {
    name: "transactional-view-stays-home",
    description: "The views of a transactional table stay in each data centre.",
    test: [GLOBAL_TEST, "transactional table"],
    file: "data/views/derived-apart.ts",
    right: "transactionalMode !== undefined",
    wrong: "false",
  },
  {
    name: "results-merged-across-centres",
    description: "A read at QUORUM merges the results of several centres.",
    test: [GLOBAL_TEST, "does not merge"],
    file: "coordinator/reads/read-replicas.ts",
    right: "chosen.required < 2",
    wrong: "true",
  },
]
