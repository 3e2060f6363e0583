import { defineConfig } from "vitest/config"
import { chosenBug, planted } from "./planted-bug.ts"
import { STORE_BUGS } from "./store-bugs.ts"
import { VIEW_BUGS } from "./view-bugs.ts"
import { TRANSACTION_BUGS } from "./transaction-bugs.ts"

// Runs tests with a planted bug, and stops at the first failure:
//
//   PLANTED_BUG=name vitest run --config cluster-tests/planted/vitest.config.ts FILE
const bug = chosenBug([...STORE_BUGS, ...VIEW_BUGS, ...TRANSACTION_BUGS])
const isStruck = (id: string): boolean => id.endsWith(`/${bug.file}`)
export default defineConfig({
  plugins: [
    {
      name: "planted bug",
      enforce: "pre",
      transform: (source, id) => (isStruck(id) ? planted(bug, source) : null),
      // Do not cache the modified file. Vitest caches transformed files on disk by their source, so the next run would
      // get this run's bug.
      configureVitest: ({ defineCacheKeyGenerator }) =>
        defineCacheKeyGenerator(({ id }) => (isStruck(id) ? false : undefined)),
    },
  ],
  test: { tags: [{ name: "bulk" }], pool: "forks", maxWorkers: 1, bail: 1, testTimeout: 300_000, hookTimeout: 300_000 },
})
