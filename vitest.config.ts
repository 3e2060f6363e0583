import { defineConfig } from "vitest/config"

// `npm test`. Tests that need containers, a browser or other languages' tools, and the main job at its whole size,
// have configurations of their own.
export default defineConfig({
  test: {
    include: ["**/*.test.ts"],
    // test:long sets the variable.
    exclude: [
      ...(process.env["RELEASE_TESTS"] === undefined ? ["cluster-tests/release/**"] : []),
      "node_modules/**",
      "dist/**",
      "examples/**",
      "cluster-tests/scenarios/**",
      "cluster-tests/containers/**",
      "cluster-tests/page/**",
      "cluster-tests/clients/{drivers,mappers}.test.ts",
      "cluster-tests/processes/main-job.test.ts",
    ],
    pool: "forks",
    maxWorkers: 2,
    // Files share the compiled code of their worker, which nearly halves the time of simulated clusters: a test leaves
    // no global changed.
    isolate: false,
    // Node.js loads the files itself, as it does for users: imported names are not looked up at each use.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    // For tests that hang. The longest that do not take 20 s on a slow machine, and several times that on a busy one.
    testTimeout: 240_000,
    hookTimeout: 240_000,
  },
})
