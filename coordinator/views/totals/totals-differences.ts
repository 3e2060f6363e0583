// Compares totals that a replica has kept with a fresh count of the same rows.
import type { TableSchema } from "../../../data/schema/schema.ts"
import { formatToken } from "../../../data/ring/token.ts"
import type { TokenRange } from "../../../data/ring/topology.ts"
import { keyText } from "../entries/key-text.ts"
import type { Mismatch } from "../../cluster/view-jobs.ts"
import { type GroupName, type GroupTotals, groupValues } from "./group-totals.ts"
import { NODE_INTS, branchesOf, bytesOfInts, leavesPerBranch } from "./hash-tree.ts"
import type { RangeTotals } from "./range-totals.ts"
import type { RowCounter } from "./row-counter.ts"

const GROUPS_PER_STEP = 200

export interface Difference {
  readonly mismatch: Mismatch
  /** Null for the hashes, and for the rows without a group. */
  readonly group: GroupName | null
}

/** Compares the sum of `kept` with that of `fresh`, and adds to `found`. Between steps, both may get the same writes. */
export function* compareTotals(
  counter: RowCounter,
  kept: readonly GroupTotals[],
  fresh: readonly GroupTotals[],
  found: Difference[],
): Generator<void> {
  const sumOf = (parts: readonly GroupTotals[], name: GroupName): GroupTotals => {
    if (parts.length === 1) return parts[0] as GroupTotals
    const sum = counter.empty()
    for (const part of parts) sum.addAll(part, name, true)
    return sum
  }
  const [a, b] = [sumOf(kept, ""), sumOf(fresh, "")]
  if (a.omitted !== b.omitted || a.failures !== b.failures) found.push({ mismatch: "stale", group: null })
  const seen = new Set<GroupName>()
  let count = 0
  for (const { groups } of [...kept, ...fresh]) {
    for (const group of Array.from(groups.keys())) {
      if (++count % GROUPS_PER_STEP === 0) yield
      if (seen.has(group)) continue
      seen.add(group)
      const [had, wanted] = [sumOf(kept, group).recordOf(group), sumOf(fresh, group).recordOf(group)]
      if (had === null || wanted === null ? had === wanted : had.equals(wanted)) continue
      found.push({ mismatch: had === null ? "missing" : wanted === null ? "ghost" : "stale", group })
    }
  }
}

/** Also compares the hashes, if the totals are equal. REQUIRES: in each step, all ranges are as of one second. */
export function* compareRanges(
  counter: RowCounter,
  kept: readonly RangeTotals[],
  fresh: RangeTotals,
  found: Difference[],
): Generator<void> {
  const keptTotals = kept.map(({ totals }) => totals)
  yield* compareTotals(counter, keptTotals, [fresh.totals], found)
  const places = new Map(branchesOf(fresh.range).map((branch, place) => [branch, place]))
  const differ = (level: "branches" | "leaves"): boolean => {
    const size = NODE_INTS * places.size * (level === "leaves" ? leavesPerBranch(counter.base) : 1)
    const [had, wanted] = [new Int32Array(size), new Int32Array(size)]
    for (const { hashes } of kept) hashes.addTo(had, places, level)
    fresh.hashes.addTo(wanted, places, level)
    return !bytesOfInts(had).equals(bytesOfInts(wanted))
  }
  if (found.length === 0 && (differ("branches") || differ("leaves"))) found.push({ mismatch: "stale", group: null })
}

export function tokensText({ start, end }: TokenRange): string {
  return `(${formatToken(start)}, ${formatToken(end)}]`
}

/** Returns a line for `belvedere view verify`, which begins like those of ../scrub/scrub-finding.ts. */
export function differenceText(
  view: TableSchema,
  { mismatch, group }: Difference,
  range: TokenRange,
  replica: string,
): string {
  const key = group === null ? "null" : keyText(view, groupValues(group))
  return `{"mismatch": "${mismatch}", "replica": ${JSON.stringify(replica)}, "key": ${key}, "tokens": "${tokensText(range)}"}`
}
