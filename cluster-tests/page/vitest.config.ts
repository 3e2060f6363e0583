import { defineConfig } from "vitest/config"

// `npm run test:page`: the page of a local cluster in a real browser (see .ci/browser), and docs/guides/break-it.md and docs/operations/recovery.md as they are typed.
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
