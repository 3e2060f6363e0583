// A bucket is intact if its sources still have every row that was written for it and not deleted. Only then does a
// comparison with the sources prove that the rows of a filled table are right or wrong (docs/internals/fills.md).
import { bucketsOf } from "../../../cql/fills/time-buckets.ts"
import { type FillingView, filledTableOf, reachSecondsOf } from "../../../data/views/fills.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { firstYoungerMs } from "./closing-times.ts"

/** Returns the start of the first bucket that is intact, provided that its rows have their tables' default TTLs. */
export function intactFromMs({ schema, fills }: Snapshot, view: FillingView, nowMs: number): number {
  const sources = fills[filledTableOf(schema, view).id]?.sources
  // The record follows a changed TTL with a delay.
  const reaches = [reachSecondsOf(view, schema), sources?.reachSeconds ?? null]
  return reaches.reduce<number>(
    (fromMs, seconds) => Math.max(fromMs, firstYoungerMs(bucketsOf(view), seconds, nowMs)),
    sources?.intactFromMs ?? -Infinity,
  )
}

/** Whether the schema says how long the rows with the times live. If not, clients may give each write its own TTL. */
export function hasKnownLifetime({ schema, fills }: Snapshot, { view }: FillingView): boolean {
  const { source } = view.fills.bucket
  return fills[source] !== undefined || (schema.tableById(source)?.options.defaultTimeToLive ?? 0) > 0
}
