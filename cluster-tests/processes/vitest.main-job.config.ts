import { defineConfig } from "vitest/config"

// The configuration of `npm run test:main-job`, which runs main-job.test.ts at full size. The test runs alone, because
// it keeps two cores busy for a minute.
export default defineConfig({
  test: {
    include: ["cluster-tests/processes/main-job.test.ts"],
    pool: "forks",
    maxWorkers: 1,
    testTimeout: 600_000,
    hookTimeout: 120_000,
  },
})
