import { defineConfig } from "vitest/config"

// The configuration of `npm run test:scenarios`, which tests the fault injection tools as users get them, from
// installing the packed tarball to simulating 300 seeds.
export default defineConfig({
  test: {
    include: ["cluster-tests/scenarios/*.test.ts"],
    pool: "forks",
    maxWorkers: 2,
    maxConcurrency: 2,
    testTimeout: 900_000,
    hookTimeout: 400_000,
  },
})
