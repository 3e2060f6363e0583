import { defineConfig } from "vitest/config"

// `npm run test:clients`: builds drivers of other languages with their own tools and registries, the first time for minutes.
export default defineConfig({
  test: {
    include: ["cluster-tests/clients/drivers.test.ts", "cluster-tests/clients/mappers.test.ts"],
    pool: "forks",
    maxWorkers: 1,
    testTimeout: 1_200_000,
    hookTimeout: 60_000,
    // Says which tests were skipped, and why.
    reporters: ["verbose"],
  },
})
