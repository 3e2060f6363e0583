// Chooses the test files that .ci/run leaves out. The files of a rotating tier are dealt into three groups, and the
// sample decides which group runs.
//
// INVARIANT: every file runs in at least one of any three successive samples.
import { matchesGlob } from "node:path"
import { LONGEST_FILES } from "./longest-first.ts"
import { PROJECTS } from "./projects.ts"
import { TURNS } from "./sample.ts"

const ROTATING_TIERS = ["slow", "processes", "page", "containers"]

export const ALWAYS_RUN: readonly string[] = [
  "cluster-tests/upgrades/rolling-upgrade.processes.test.ts",
  "cluster-tests/containers/image.test.ts",
  // Stored data.
  "cluster-tests/stored-data/**",
  "cluster-tests/s3/later-release.processes.test.ts",
  "cluster-tests/upgrades/{recompilation,translation}.slow.test.ts",
  "cluster-tests/views/view-rebuilds.slow.test.ts",
  "storage/**",
  // Security.
  "cluster-tests/security/**",
  "cluster-tests/backup/admin-token.processes.test.ts",
  "cluster-tests/clients/{encryption,logins}.processes.test.ts",
  "cluster-tests/page/{deployment,login,query-access,unintended-actions}.test.ts",
  "cql/scripts/sandbox.slow.test.ts",
  "node/settings/cipher-suites.slow.test.ts",
  "runtime/encryption.slow.test.ts",
]

/** Returns those of `files` that do not run in the sample. A change to a file does not move the others between groups. */
export function leftOut(files: readonly string[], sample: number, changed: ReadonlySet<string>): string[] {
  return ROTATING_TIERS.flatMap((tier) =>
    dealingOrder(files.filter((file) => matchesAny(file, PROJECTS[tier]!.include)))
      .filter((file) => !matchesAny(file, ALWAYS_RUN))
      .filter((file, index) => (index + sample) % TURNS !== 0 && !changed.has(file))
      .toSorted(),
  )
}

/** The longest files come first, so that each group gets its share of them. */
function dealingOrder(files: readonly string[]): string[] {
  return [...new Set([...LONGEST_FILES.filter((file) => files.includes(file)), ...files.toSorted()])]
}

function matchesAny(file: string, patterns: readonly string[]): boolean {
  return patterns.some((pattern) => matchesGlob(file, pattern))
}
