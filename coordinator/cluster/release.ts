// The upgrade gate. A rolling upgrade mixes this release with the previous one, and with no other. The metadata log records
// when every member runs this release.
//
// INVARIANT: until then, a node writes and sends only what the previous release reads, so that it can go back to it.
//
// A feature that the previous release cannot read waits for `isUpgradedTo`, which names the feature's release. A gate that
// stayed in the next release would turn its feature off again during that release's rolling upgrade, so it then fails the
// type check. `Snapshot.isUpgraded` is only for the work that every upgrade repeats (cluster-tests/checks/gates.test.ts).
import { shownName } from "../../data/schema/logical-schema.ts"
import type { SchemaDescriptor } from "../../data/schema/schema.ts"
import type { ClusterMetadata, Snapshot } from "./cluster-metadata.ts"

/** The number of this release. Heartbeats carry it, and an extended view has the number of its compiler as a stamp. */
export const RELEASE = 14
export const PREVIOUS_RELEASE = RELEASE - 1
const OWN_NAME = "0.10.0"
/** The name of each release that stamps views. */
export const RELEASE_NAMES: Readonly<Record<number, string>> = {
  10: "0.6.0",
  11: "0.7.0",
  12: "0.8.0",
  13: "0.9.0",
  [RELEASE]: OWN_NAME,
}

/** Whether every member runs the release that introduces a feature. */
export function isUpgradedTo(_release: typeof OWN_NAME, snapshot: Snapshot): boolean {
  return snapshot.isUpgraded
}

/** Returns why a node of the given release cannot take part in the cluster, or null if it can. */
export function whyTooOld(release: number, { isUpgraded }: Snapshot): string | null {
  return release < RELEASE && isUpgraded
    ? `it runs ${RELEASE_NAMES[release]}, and the cluster is upgraded to ${OWN_NAME}. Upgrade the node`
    : null
}

/** Returns why the cluster cannot store a view of `schema` yet, or null if it can store all of them. */
export function whySchemaMustWait(metadata: ClusterMetadata, { keyspaces }: SchemaDescriptor): string | null {
  if (metadata.current().isUpgraded) return null
  const view = keyspaces.flatMap(({ tables }) => tables).find(({ featureLevel }) => featureLevel === RELEASE)
  if (view === undefined) return null
  const obstacle = metadata.upgradeObstacle() ?? "the upgrade is about to be recorded, so try again"
  return `The materialized view ${view.keyspace}.${shownName(view)} requires every node to be upgraded: ${obstacle}`
}
