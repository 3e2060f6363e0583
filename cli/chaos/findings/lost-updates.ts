// Finds lost updates: two clients read a column, and each wrote back a value computed from what it had read.
//
// The records show that a write replaced a value which no client had read. That is harmless if the last write is meant to
// win, so two things are inferred. Each write of the statement must have a read of its own before it, and the values
// must follow from those reads (derived-values.ts). Threads share connections, so reads and writes are paired by order.
import { shapeOf } from "../../../node/faults/statement-shape.ts"
import type { RecordedPartition } from "../../../node/recording/request-record.ts"
import type { ClientClocks } from "./client-clocks.ts"
import { type Rewrite, areDerived } from "./derived-values.ts"
import type { Occurrence } from "./finding.ts"
import { type Access, type History, type Request, isResetBetween } from "./history.ts"
import { type ColumnValue, columnValues, isCurrentTime } from "./values.ts"

interface Version extends ColumnValue {
  readonly request: Request
  readonly partition: RecordedPartition
}

/** The acknowledged writes of one column in one row in order of arrival, and its reads in order of response. */
interface Register {
  readonly writes: readonly Version[]
  readonly reads: readonly Version[]
}

interface Update {
  readonly read: Version
  readonly replaced: Version
  readonly written: Version
  readonly isLost: boolean
}

export function findLostUpdates(history: History, clocks: ClientClocks): Occurrence[] {
  const firstAttempts = new Map(history.requests.toReversed().map((request) => [request.fingerprint, request]))
  const sentMicros = ({ request }: Version): number => {
    const first = firstAttempts.get(request.fingerprint) as Request
    return first.startMicros - clocks.delayMs(first) * 1000
  }
  const rewriteOf = (update: Update): Rewrite => ({
    ...update,
    isSentLater: sentMicros(update.written) > sentMicros(update.replaced),
  })
  const columnOf = ({ writes: [write] }: Register): string => `${write?.partition.table}\0${write?.column}`
  return [...Map.groupBy(registersOf(history, clocks), columnOf).values()].flatMap((registers) => {
    // The oldest read suits threads that take turns. The newest suits clients that also read without writing.
    for (const take of ["shift", "pop"] as const) {
      const series = registers.map((register) => updatesOf(history, register, take))
      const lost = series.flat().filter(({ isLost }) => isLost)
      if (lost.length > 0 && areDerived(series.map((updates) => updates.map(rewriteOf)))) return lost.map(describe)
    }
    return []
  })
}

function* registersOf({ partitions }: History, clocks: ClientClocks): Generator<Register> {
  for (const partition of partitions.values()) {
    const selects = partition.reads.filter(({ request }) => request.selected && request.response === "ok")
    if (selects.length < 2) continue
    const written = partition.writes
      .filter(({ request }) => request.response === "ok" && !request.isCounter && !clocks.isUncertain(request))
      .flatMap(versionsOf)
      .filter(({ isWhole, text, request }) => isWhole && !isCurrentTime(text, request))
    const found = Map.groupBy(selects.flatMap(versionsOf), ({ id }) => id)
    for (const [id, writes] of Map.groupBy(written, (each) => each.id)) {
      const [first] = writes as [Version]
      if (writes.length < 2) continue
      const seen = new Map(found.get(id)?.map((version) => [version.request, version]))
      const reads = selects.flatMap(({ request, partition: { covered, cells } }) => {
        if (!request.selected?.includes(first.column)) return []
        const isCovered = covered === "all" || covered?.includes(first.row) || cells[0]?.row === first.row
        return seen.get(request) ?? (isCovered ? { ...first, request, live: [], text: "", timestamp: -Infinity } : [])
      })
      yield { writes, reads: reads.toSorted((a, b) => a.request.endMicros - b.request.endMicros) }
    }
  }
}

function versionsOf(access: Access): Version[] {
  return columnValues(access.partition).map((value) => ({ ...value, ...access }))
}

function updatesOf(history: History, { writes, reads }: Register, take: "shift" | "pop"): Update[] {
  const byTimestamp = writes.toSorted((a, b) => a.timestamp - b.timestamp)
  const predecessors = new Map(byTimestamp.map((write, index) => [write, byTimestamp[index - 1]]))
  const updates: Update[] = []
  const blindShapes = new Set<string>()
  const unpaired: Version[] = []
  let newestRead = -Infinity
  let next = 0
  for (const written of writes) {
    const { request, partition } = written
    while ((reads[next]?.request.endMicros ?? Infinity) < request.startMicros) {
      const read = reads[next++] as Version
      unpaired.push(read)
      newestRead = Math.max(newestRead, read.timestamp)
    }
    const [read, replaced] = [unpaired[take](), predecessors.get(written)]
    if (replaced === undefined || request.tested !== undefined) continue
    if (isResetBetween(history, partition.table, replaced.request, request)) continue
    if (read === undefined) blindShapes.add(shapeOf(request.statement))
    else {
      // A read that arrives after a write's response and misses it is a stale read, or follows a deletion.
      const isMissed = newestRead < replaced.timestamp && read.request.startMicros < replaced.request.endMicros
      updates.push({ read, replaced, written, isLost: isMissed && read.text !== replaced.text })
    }
  }
  return updates.filter(({ written }) => !blindShapes.has(shapeOf(written.request.statement)))
}

function describe({ read, replaced, written }: Update): Occurrence {
  return {
    kind: "lost-update",
    title: "Two clients read and rewrote a value, and one update was lost",
    isInferred: true,
    request: written.request,
    example: ({ step, rowName, columnText }) => [
      step(read.request, `It read ${columnText(read)} in ${rowName(written.partition, written.row)}.`),
      step(replaced.request, `Another update wrote ${columnText(replaced)}.`),
      step(written.request, `It wrote ${columnText(written)}, although no client had read the other update.`),
    ],
    advice:
      "Another client can write between a read and a write, at any consistency level. Add a condition on the value " +
      "that was read, or use a counter, a collection operation or a transaction.",
  }
}
