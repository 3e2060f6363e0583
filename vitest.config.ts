import { defineConfig } from "vitest/config"

// `npm test`: everything that fits in five minutes. Tests that need containers, a browser or other languages' tools, and the main job at its whole size,
// have configurations of their own.
export default defineConfig({
  test: {
    include: ["**/*.test.ts"],
    // test:long sets the variable.
    exclude: [...(process.env["RELEASE_TESTS"] === undefined ? ["cluster-tests/release/**"] : []), "node_modules/**", "dist/**", "examples/**", "cluster-tests/scenarios/**", "cluster-tests/containers/**", "cluster-tests/page/**", "cluster-tests/clients/{drivers,mappers}.test.ts", "cluster-tests/processes/main-job.test.ts"],
    pool: "forks",
    maxWorkers: 2,
    testTimeout: 60_000,
    hookTimeout: 60_000,
  },
})
