// The upgrade gate. A rolling upgrade mixes this release with the previous one, and with no other. The metadata log records
// when every member runs this release (`Snapshot.isUpgraded`).
//
// INVARIANT: until then, a node writes and sends only what the previous release reads, so that it can go back to it.
//
// Each release raises RELEASE, and deletes the branches that served the release before the previous one.
import { shownName } from "../../data/schema/logical-schema.ts"
import type { SchemaDescriptor } from "../../data/schema/schema.ts"
import type { ClusterMetadata } from "./cluster-metadata.ts"

/** The number of this release. Heartbeats carry it, and an extended view has the number of its compiler as a stamp. */
export const RELEASE = 13
export const PREVIOUS_RELEASE = RELEASE - 1
/** The name of each release that stamps views. */
export const RELEASE_NAMES: Readonly<Record<number, string>> = { 10: "0.6.0", 11: "0.7.0", 12: "0.8.0", 13: "0.9.0" }

const OWN_NAME = RELEASE_NAMES[RELEASE]
const PREVIOUS_NAME = RELEASE_NAMES[PREVIOUS_RELEASE]

export const RUNS_OLD_RELEASE = `runs a release before ${PREVIOUS_NAME}, and a rolling upgrade to ${OWN_NAME} must start from ${PREVIOUS_NAME}`
export const WAYS_TO_UPGRADE =
  `Either stop all nodes and then start them on ${OWN_NAME}, ` +
  `or upgrade all nodes to ${PREVIOUS_NAME} first, one at a time`

/** Returns why a node of the given release cannot take part in the cluster, or null if it can. */
export function whyTooOld(release: number, isUpgraded: boolean): string | null {
  if (release < PREVIOUS_RELEASE) return `it ${RUNS_OLD_RELEASE}. ${WAYS_TO_UPGRADE}`
  return release < RELEASE && isUpgraded
    ? `it runs ${PREVIOUS_NAME}, and the cluster is upgraded to ${OWN_NAME}. Upgrade the node`
    : null
}

/** Returns why the cluster cannot store a view or type of `schema` yet, or null if it can store all of them. */
export function whySchemaMustWait(metadata: ClusterMetadata, { keyspaces }: SchemaDescriptor): string | null {
  if (metadata.current().isUpgraded) return null
  const view = keyspaces.flatMap(({ tables }) => tables).find(({ featureLevel }) => featureLevel === RELEASE)
  const type = keyspaces.flatMap(({ types }) => types).find(({ fields }) => fields.some((each) => each.isAddedInKey))
  const what = view
    ? `The materialized view ${view.keyspace}.${shownName(view)}`
    : type && `A new field of the type ${type.name}, which is in a key,`
  if (what === undefined) return null
  const obstacle = metadata.upgradeObstacle() ?? "the upgrade is about to be recorded, so try again"
  return `${what} requires every node to be upgraded: ${obstacle}`
}
