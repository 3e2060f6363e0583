import { defineConfig } from "vitest/config"
import { KUBERNETES_TESTS } from "../tiers/projects.ts"

// The configuration with which .ci/kubernetes runs these tests, inside the network of its temporary cluster.
export default defineConfig({
  test: {
    include: [KUBERNETES_TESTS],
    pool: "forks",
    maxWorkers: 1,
    // Each test of a file continues with the cluster that the previous one left.
    bail: 1,
    reporters: ["verbose"],
    testTimeout: 900_000,
    hookTimeout: 900_000,
    expect: { poll: { timeout: 300_000, interval: 2000 } },
  },
})
