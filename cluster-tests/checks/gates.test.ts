// Keeps upgrade gates from outliving their release (coordinator/cluster/release.ts). The type check rejects a stale
// `isUpgradedTo`, and this test rejects the ways around it.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, test } from "vitest"
import { RELEASE, RELEASE_NAMES } from "../../coordinator/cluster/release.ts"
import { FILES, ROOT } from "./repository.ts"

/** The files that define the gate, or do the work that every upgrade repeats. */
const EVERY_UPGRADE = [
  "coordinator/cluster/cluster-metadata.ts",
  "coordinator/cluster/release.ts",
  "coordinator/cluster/state-snapshot.ts",
  // Views are compiled again.
  "coordinator/views/jobs/view-rebuilds.ts",
  "node/admin/restore-controls.ts",
  // The gate is opened, and the data directory is closed to the previous release.
  "node/members/upgrade-entry.ts",
  "node/metadata/metadata-service.ts",
  "node/wiring/wire-node.ts",
]

const SOURCES = FILES.filter((file) => /^(?!cluster-tests\/).*(?<!\.test)\.ts$/.test(file)).map((file) => ({
  file,
  text: readFileSync(join(ROOT, file), "utf8"),
}))

test("only the work of every upgrade asks whether the cluster is upgraded, without naming a release", () => {
  const asking = SOURCES.filter(({ text }) => /\bisUpgraded\b/.test(text)).map(({ file }) => file)
  expect(asking.sort()).toEqual(EVERY_UPGRADE.toSorted())
})

test("every other gate names this release, as a literal", () => {
  const stale = SOURCES.flatMap(({ file, text }) =>
    [...text.matchAll(/(?<!function )\bisUpgradedTo\(\s*([^,]*),/g)]
      .filter(([, release]) => release !== `"${RELEASE_NAMES[RELEASE]}"`)
      .map(([gate]) => `${file}: ${gate}`),
  )
  expect(stale).toEqual([])
})
