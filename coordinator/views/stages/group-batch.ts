// Compares and updates one batch of marked groups. Groups of the same partition share their reads and writes.
import type { Extent } from "../../../cql/select/stage-select.ts"
import { pushAll } from "../../../data/arrays.ts"
import { compareBounds } from "../../../data/range-tombstones.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { turnEnd } from "../../../runtime/clock.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { bucketOf } from "../../cluster/ring-buckets.ts"
import type { DirtyMarks, Mark } from "./dirty-marks.ts"
import { type GroupId, groupId, keyIn, partitionOf, prefixIn } from "./group-id.ts"
import type { Comparison } from "./row-differences.ts"
import type { StageDeps } from "./stage-deps.ts"
import type { StagePages } from "./stage-pages.ts"
import type { BatchOutcome } from "./stage-pressure.ts"
import { StageReplicas } from "./stage-replicas.ts"

const CONCURRENT_READS = 64
const GROUPS_PER_READ = 250
/** Groups that take this many pages more than their number are left to a scan, so that they do not delay the others. */
const EXTRA_PAGES = 4
/** A group that changes constantly rests several times as long as its comparison and update take. */
const REST_MS_PER_INPUT_ROW = 0.02

export interface StageParts {
  readonly deps: StageDeps
  readonly pages: StagePages
  readonly marks: DirtyMarks
  /** The number of clustering columns in the groups that a change of the result marks. */
  readonly depth: number
}

export async function runGroupBatch(parts: StageParts): Promise<BatchOutcome> {
  const { deps, pages, marks } = parts
  const reads = takeReads(parts)
  const replicas = new StageReplicas(deps, pages.result.id)
  const { writes } = pages
  const startMs = deps.clock.monotonicMs()
  let hasStalled = false
  const work = async (): Promise<void> => {
    for (let groups = reads.shift(); groups !== undefined; groups = reads.shift()) {
      try {
        const inputRows = await settleGroups(parts, groups, replicas)
        for (const mark of groups) marks.finish(mark, (REST_MS_PER_INPUT_ROW * inputRows) / groups.length)
      } catch (error) {
        const text = pages.failed(error)
        hasStalled ||= groups.some(({ id }) => marks.failedAttempts(id) === 0)
        for (const mark of groups) marks.retry(mark, text)
      }
    }
  }
  await Promise.all(Array.from({ length: Math.min(reads.length, CONCURRENT_READS) }, work))
  return { startMs, endMs: deps.clock.monotonicMs(), hasWritten: pages.writes > writes, hasStalled }
}

export function differingGroups({ differences }: Comparison, depth: number): Set<GroupId> {
  return new Set(differences.map(({ position: { key, prefix } }) => groupId(key, prefix, depth)))
}

/** Each failure halves the size of a read, so that a group that always fails stops holding back its neighbours. */
function takeReads({ deps, marks }: StageParts): Mark[][] {
  const reads: Mark[][] = []
  const taken = marks.takeGroups(deps.sizes.stageBatchGroups)
  for (const [attempts, alike] of Map.groupBy(taken, ({ id }) => marks.failedAttempts(id))) {
    const size = Math.max(1, Math.floor(GROUPS_PER_READ / 2 ** attempts))
    for (const all of Map.groupBy(alike, ({ id }) => partitionOf(id)).values())
      while (all.length > 0) reads.push(all.splice(0, size))
  }
  return reads
}

/** Resolves with the number of input rows that the comparison read. */
async function settleGroups(
  { deps, pages, marks, depth }: StageParts,
  groups: readonly Mark[],
  replicas: StageReplicas,
): Promise<number> {
  const extents = [await pages.rows.affected(extentOf(pages.result, groups))]
  const differing = new Set<GroupId>()
  let inputRows = 0
  for (let left = groups.length + EXTRA_PAGES; left > 0 && extents.length > 0; left--) {
    const extent = extents.pop() as Extent
    const local = await pages.compare(extent)
    const updated = await pages.update(extent, local, replicas)
    for (const id of differingGroups(updated, depth)) if (!differing.has(id)) marks.differed(id)
    // Only the last group can continue on the next page.
    const last = updated.differences.at(-1)?.position
    if (last !== undefined) differing.add(groupId(last.key, last.prefix, depth))
    inputRows += local.inputRows
    pushAll(extents, pages.rest(extent, updated.end))
    await turnEnd(deps.clock)
  }
  if (extents.length > 0) for (const { token, number } of groups) marks.markBuckets(bucketOf(token.high), number)
  return inputRows
}

/** Returns sorted, disjoint slices. One group may contain others, or equal them although its bytes differ. */
function extentOf({ compareClustering }: TableSchema, groups: readonly Mark[]): Extent {
  const { id, token, range } = groups[0] as Mark
  if (range !== null) return { target: { kind: "range", range }, slices: null, after: null }
  const starts = groups.map(({ id }) => ({ prefix: prefixIn(id), side: -1 as const }))
  const prefixes: Buffer[] = []
  for (const { prefix } of starts.sort((a, b) => compareBounds(a, b, compareClustering))) {
    const last = prefixes.at(-1)
    if (last === undefined || compareClustering(last, 0, last.length, prefix, 0, prefix.length) !== 0)
      prefixes.push(prefix)
  }
  const slices = prefixes.map((prefix) => ({ start: prefix, startInclusive: true, end: prefix, endInclusive: true }))
  return {
    target: { kind: "partition", token, key: keyIn(id) },
    slices: prefixes[0]?.length === 0 ? null : slices,
    after: null,
  }
}
