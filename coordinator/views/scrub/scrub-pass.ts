// One pass of the view scrub, which compares views with their base table and can repair differences. The pass covers
// this node's part of one table's views. It walks each view and then the base table (scrub-walk.ts).
//
// The pass visits token ranges in an order that the metadata determines, so that its position can be saved and resumed.
// No pass runs while ranges are moving between nodes or a view is being built, because differences are expected then.
import { shownFullName } from "../../../data/schema/logical-schema.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { compareTokens } from "../../../data/ring/token.ts"
import type { Token, TokenRange } from "../../../data/ring/topology.ts"
import { assert } from "../../../runtime/pure.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { ALL_BUCKETS, type Buckets } from "../../cluster/ring-buckets.ts"
import { RangeJob, type RangeJobOptions, primaryRanges, replicatedRanges } from "../state/range-job.ts"
import type { ScrubCounts, ScrubWalk, WalkParams } from "./scrub-walk.ts"
import { buildersOf } from "../../cluster/build-status.ts"

/**
 * The position of a pass: the index of the walk (one per view, then the base table for each scope of views) and the token reached. Serialized
 * as JSON; property names are part of the format.
 */
export interface PassPosition {
  readonly walk: number
  readonly token: Token
}

export interface PassParams
  extends
    Pick<WalkParams, "yieldToClients" | "differences">,
    Pick<RangeJobOptions<TokenRange>, "clock" | "throttle" | "shouldContinue"> {
  readonly self: number
  readonly walk: ScrubWalk
  readonly counts: ScrubCounts
  /** The position to resume from, or null to start at the beginning. */
  readonly from: PassPosition | null
  /** Restricts the pass to base rows in these token buckets (equal slices of the ring). The default is all buckets. */
  readonly within?: Buckets
  /** Called after each page. */
  reached?(place: PassPosition): Promise<void>
}

/** Returns the reason why the views cannot be scrubbed at the moment, or null if they can. */
export function scrubObstacle(snapshot: Snapshot, views: readonly TableSchema[]): string | null {
  if (snapshot.move !== null) return "ranges are moving between nodes"
  for (const table of views) {
    const { id, keyspace, name, view, descriptor } = table
    if (snapshot.replication(keyspace).readers !== null) return `the replication of ${keyspace} is being changed`
    // A filled table has no build.
    if (view === null && descriptor.stage === undefined) continue
    const builds = snapshot.viewBuilds.get(id)
    if (buildersOf(snapshot.scopeOf(table), keyspace).some(({ node }) => builds?.get(node) !== "SUCCESS"))
      return `${shownFullName({ keyspace, name })} is being built`
  }
  return null
}

/**
 * Runs one pass. Resolves with false if it was interrupted, and rejects with a RequestError if a replica does not
 * respond. REQUIRES: `scrubObstacle` returns null.
 */
export function runScrubPass(
  snapshot: Snapshot,
  base: TableSchema,
  views: readonly TableSchema[],
  params: PassParams,
): Promise<boolean> {
  const { self, walk, counts, from, differences, yieldToClients, within = ALL_BUCKETS } = params
  assert(scrubObstacle(snapshot, views) === null, "no pass begins while differences are expected")
  const scopes = [...Map.groupBy(views, (view) => snapshot.scopeOf(view))]
  const ranges = [
    ...views.map(({ keyspace }) => replicatedRanges(snapshot, keyspace, self)),
    ...scopes.map(([scope]) => primaryRanges(scope, base.keyspace, self, within)),
  ].flatMap((ofWalk, number) => ofWalk.map((range) => ({ ...range, number })))
  const left = ranges.flatMap(({ number, end }, index) =>
    from === null || (number - from.walk || compareTokens(end, from.token)) >= 0 ? [index] : [],
  )
  const job = new RangeJob({
    ...params,
    ranges,
    position: { left, token: from !== null && ranges[left[0] ?? -1]?.number === from.walk ? from.token : null },
    checkpointMs: 0,
    checkpoint: async (index, token) => params.reached?.({ walk: ranges[index]?.number as number, token }),
  })
  const walkParams = { shouldRepair: true, counts, within, differences, yieldToClients, onPageDone: job.pageDone }
  return job.run(({ number }, rest) => {
    const view = views[number]
    if (view !== undefined) return walk.fromView(view, rest, walkParams)
    return walk.fromBase(base, scopes[number - views.length]?.[1] ?? [], rest, walkParams)
  })
}
