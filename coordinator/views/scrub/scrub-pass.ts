// One pass of this node over its share of a base table's views: from each view, then from the base (scrub-walk.ts).
//
// It goes range by range, in an order that the metadata gives, so that a place in it can be remembered and gone on
// from. While ranges move to other nodes, or a view is being built, nobody can say what is right: then there is no
// pass.
import type { TableSchema } from "../../../data/schema.ts"
import { compareTokens, restOf, unwrap } from "../../../data/token.ts"
import type { Token, TokenRange } from "../../../data/topology.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { ALL_BUCKETS, type Buckets, partsWithin } from "../../cluster/ring-buckets.ts"
import type { ScrubCounts, ScrubWalk, WalkOrder } from "./scrub-walk.ts"

/** How far a pass has come: the walk by its number, and the token. */
export interface PassPlace {
  readonly walk: number
  readonly token: Token
}

export interface PassOrder extends Pick<WalkOrder, "giveWay"> {
  readonly mends: boolean
  readonly counts: ScrubCounts
  /** Null: from the start. */
  readonly from: PassPlace | null
  /** Only what comes from these buckets of the base; left out: all. */
  readonly within?: Buckets
  /** After each page: waits, and says whether to go on. */
  page(place: PassPlace, rows: number): Promise<boolean>
}

/** Why the views cannot be scrubbed now; null: they can. */
export function scrubObstacle(snapshot: Snapshot, views: readonly TableSchema[]): string | null {
  if (snapshot.move !== null) return "ranges are moving between nodes"
  for (const { id, keyspace, name } of views) {
    if (snapshot.replication(keyspace).readers !== null) return `replicas of ${keyspace} are being made`
    const builds = snapshot.viewBuilds.get(id)
    if ([...snapshot.nodes.values()].some(({ node, tokens }) => tokens.length > 0 && builds?.get(node) !== "SUCCESS"))
      return `${keyspace}.${name} is being built`
  }
  return null
}

/** False: told to stop. Rejects with a RequestError when a replica does not answer. REQUIRES: no obstacle. */
export async function scrubShare(
  self: number,
  snapshot: Snapshot,
  base: TableSchema,
  views: readonly TableSchema[],
  walk: ScrubWalk,
  order: PassOrder,
): Promise<boolean> {
  const { mends, counts, from, giveWay, within = ALL_BUCKETS } = order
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
      const left = from !== null && number === from.walk ? restOf(range, from.token) : range
      if (left === null) continue
      if (
        !(await run(left, {
          mends,
          counts,
          within,
          giveWay,
          page: (token, rows) => order.page({ walk: number, token }, rows),
        }))
      )
        return false
    }
  }
  return true
}

/** Ascending; none wraps around. */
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
