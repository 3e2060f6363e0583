import { defineConfig } from "vitest/config"

// The configuration of `npm run test:page`. It tests a local cluster's web page in a real browser (see .ci/browser),
// and runs the commands in docs/guides/break-it.md and docs/operations/recovery.md.
export default defineConfig({
  test: {
    include: ["cluster-tests/page/**/*.test.ts"],
    pool: "forks",
    maxWorkers: 1,
    testTimeout: 60_000,
    hookTimeout: 60_000,
    reporters: ["verbose"],
  },
})
