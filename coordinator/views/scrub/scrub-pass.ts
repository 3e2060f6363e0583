// One pass of the view scrub, which compares views with their base table and can repair differences. The pass covers
// this node's part of one table's views. It walks each view and then the base table (scrub-walk.ts).
//
// The pass visits token ranges in an order that the metadata determines, so that its position can be saved and resumed.
// No pass runs while ranges are moving between nodes or a view is being built, because differences are expected then.
import type { TableSchema } from "../../../data/schema.ts"
import { compareTokens, rangeFromToken, unwrap } from "../../../data/token.ts"
import type { Token, TokenRange } from "../../../data/topology.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { ALL_BUCKETS, type Buckets, partsWithin } from "../../cluster/ring-buckets.ts"
import type { ScrubCounts, ScrubWalk, WalkParams } from "./scrub-walk.ts"

/**
 * The position of a pass: the index of the walk (one per view, then the base table) and the token reached. Serialized
 * as JSON; property names are part of the format.
 */
export interface PassPosition {
  readonly walk: number
  readonly token: Token
}

export interface PassParams extends Pick<WalkParams, "yieldToClients"> {
  readonly shouldRepair: boolean
  readonly counts: ScrubCounts
  /** The position to resume from, or null to start at the beginning. */
  readonly from: PassPosition | null
  /** Restricts the pass to base rows in these token buckets (equal slices of the ring). The default is all buckets. */
  readonly within?: Buckets
  /** Called after each page. It may wait, and resolves with whether to continue. */
  onPageDone(place: PassPosition, rows: number): Promise<boolean>
}

/** Returns the reason why the views cannot be scrubbed at the moment, or null if they can. */
export function scrubObstacle(snapshot: Snapshot, views: readonly TableSchema[]): string | null {
  if (snapshot.move !== null) return "ranges are moving between nodes"
  for (const { id, keyspace, name } of views) {
    if (snapshot.replication(keyspace).readers !== null) return `the replication of ${keyspace} is being changed`
    const builds = snapshot.viewBuilds.get(id)
    if ([...snapshot.nodes.values()].some(({ node, tokens }) => tokens.length > 0 && builds?.get(node) !== "SUCCESS"))
      return `${keyspace}.${name} is being built`
  }
  return null
}

/**
 * Runs one pass. Resolves with false if `onPageDone` stopped it, and rejects with a RequestError if a replica does not
 * respond. REQUIRES: `scrubObstacle` returns null.
 */
export async function runScrubPass(
  self: number,
  snapshot: Snapshot,
  base: TableSchema,
  views: readonly TableSchema[],
  walk: ScrubWalk,
  params: PassParams,
): Promise<boolean> {
  const { shouldRepair, counts, from, yieldToClients, within = ALL_BUCKETS } = params
  const ofBase = rangesOf(snapshot, base.keyspace, (owners) => owners[0] === self).flatMap((range) =>
    partsWithin(range, within),
  )
  const walks = [
    ...views.map((view) => ({
      ranges: rangesOf(snapshot, view.keyspace, (owners) => owners.includes(self)),
      run: walk.fromView.bind(walk, view),
    })),
    { ranges: ofBase, run: walk.fromBase.bind(walk, base, views) },
  ]
  for (const [number, { ranges, run }] of walks.entries()) {
    if (from !== null && number < from.walk) continue
    for (const range of ranges) {
      const left = from !== null && number === from.walk ? rangeFromToken(range, from.token) : range
      if (left === null) continue
      if (
        !(await run(left, {
          shouldRepair,
          counts,
          within,
          yieldToClients,
          onPageDone: (token, rows) => params.onPageDone({ walk: number, token }, rows),
        }))
      )
        return false
    }
  }
  return true
}

/**
 * Returns the token ranges whose read replicas satisfy `isOurs`, in ascending order. No range wraps around the ring.
 */
export function rangesOf(
  snapshot: Snapshot,
  keyspace: string,
  isOurs: (owners: readonly number[]) => boolean,
): TokenRange[] {
  return snapshot
    .ranges(keyspace)
    .filter(({ placement }) => isOurs(placement.read))
    .flatMap(({ startHigh, startLow, endHigh, endLow }) =>
      unwrap({ start: { high: startHigh, low: startLow }, end: { high: endHigh, low: endLow } }),
    )
    .toSorted((a, b) => compareTokens(a.start, b.start))
}
