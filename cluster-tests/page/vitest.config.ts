import { defineConfig } from "vitest/config"

// The configuration of `npm run test:page`. It tests a local cluster's web page in a real browser (see .ci/browser),
// and runs the commands of the tutorials and of docs/operations/recovery.md.
export default defineConfig({
  test: {
    include: ["cluster-tests/page/**/*.test.ts"],
    pool: "forks",
    maxWorkers: 1,
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 30_000, interval: 100 } },
    reporters: ["verbose"],
  },
})
