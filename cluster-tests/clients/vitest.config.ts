import { defineConfig } from "vitest/config"

// The configuration of `npm run test:clients`. These tests build drivers for other languages with those languages' own
// tools and registries, which takes minutes the first time.
export default defineConfig({
  test: {
    include: ["cluster-tests/clients/{drivers,mappers,test-frameworks}.test.ts"],
    pool: "forks",
    maxWorkers: 1,
    testTimeout: 1_200_000,
    hookTimeout: 60_000,
    // The verbose reporter shows which tests were skipped, and why.
    reporters: ["verbose"],
  },
})
