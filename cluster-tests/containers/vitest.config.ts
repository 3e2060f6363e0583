import { defineConfig } from "vitest/config"

// The configuration of `npm run test:containers`, which needs a container engine (see .ci/containers).
export default defineConfig({
  test: {
    include: ["cluster-tests/containers/**/*.test.ts"],
    globalSetup: ["cluster-tests/containers/image.ts"],
    pool: "forks",
    maxWorkers: 1,
    testTimeout: 180_000,
    hookTimeout: 300_000,
  },
})
