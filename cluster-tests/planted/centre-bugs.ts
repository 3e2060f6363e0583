// Planted bugs that only a cluster with several data centres exposes.
import type { PlantedBug } from "./planted-bug.ts"

const LEASE_TEST = "cluster-tests/membership/centre-leases.slow.test.ts"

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
]
