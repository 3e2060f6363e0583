import { defineConfig } from "vitest/config"

// The configuration of `npm test` and `npm run test:bulk`. Tests that need containers, a browser or other languages'
// tools, and the main job at full size, have their own configurations.
export default defineConfig({
  test: {
    include: ["**/*.test.ts"],
    // `npm run test:long` sets RELEASE_TESTS.
    exclude: [
      ...(process.env["RELEASE_TESTS"] === undefined ? ["cluster-tests/release/**"] : []),
      "node_modules/**",
      "dist/**",
      "examples/**",
      "cluster-tests/scenarios/**",
      "cluster-tests/containers/**",
      "cluster-tests/kubernetes/**",
      "cluster-tests/page/**",
      "cluster-tests/clients/{drivers,mappers,test-frameworks}.test.ts",
      "cluster-tests/processes/main-job.test.ts",
    ],
    pool: "forks",
    // One more than two cores, so that no core is idle while a test waits for real processes.
    maxWorkers: 3,
    tags: [
      { name: "bulk", description: "Further seeds, large counts and slow cluster tests, which `npm test` omits." },
    ],
    // Files share their worker's compiled code, which nearly halves the time of simulated clusters. Tests must
    // therefore restore every global that they change.
    isolate: false,
    // Node.js loads the files itself, as in production. The module runner would look up imported names at each use.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    // Only to end tests that hang. The longest tests take 20 s on a slow machine, and several times that on a busy one.
    testTimeout: 240_000,
    hookTimeout: 240_000,
  },
})
