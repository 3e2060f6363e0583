import { defineConfig } from "vitest/config"

// `npm run test:scenarios`: what users get of the tools for faults, from the packed tarball to 300 seeds.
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
