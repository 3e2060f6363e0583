// Prints a tracing session as cqlsh does: a table with the request, its events and its completion, in local time.
// With recent Python drivers, cqlsh appends "+00:00" to the local time of an event, which is false and is left out here.
import { formatUuid, timeuuidMicros } from "../../../data/types/uuids.ts"
import type { Row } from "../../client/response.ts"
import { COLOR, paint } from "./colors.ts"
import type { DisplayOptions } from "./display-options.ts"
import { inetText } from "./inet-text.ts"
import { type Cell, cellOf, gridText, headerCell } from "./table-text.ts"
import { stringText } from "./value-text.ts"

/** The queries for the rows that `traceText` takes. Each needs `WHERE session_id = ...`. */
export const SELECT_TRACE_SESSION =
  "SELECT request, started_at, coordinator, duration, client FROM system_traces.sessions"
export const SELECT_TRACE_EVENTS = "SELECT activity, event_id, source, source_elapsed, thread FROM system_traces.events"

const HEADER = ["activity", "timestamp", "source", "source_elapsed", "client"]

/** Returns whole lines, with a blank line before and after. A session without a duration has no last row. */
export function traceText(
  id: Buffer,
  session: Row,
  events: readonly Row[],
  display: DisplayOptions,
  withBlankLine = false,
): string {
  const [request, startedAt, coordinator, duration, client] = session
  const text = (value: string | null): Cell =>
    cellOf(value === null ? paint(display.nullText, COLOR.red, display) : stringText(value, COLOR.yellow, display))
  const address = (bytes: Buffer | null = null): Cell => text(bytes === null ? null : inetText(bytes))
  const row = (activity: string | null, atUs: number, source: Cell, elapsedUs: number | null): Cell[] => {
    const elapsed = elapsedUs === null ? text("--") : cellOf(paint(String(elapsedUs), COLOR.green, display))
    return [text(activity), text(localTimeText(atUs)), source, elapsed, address(client)]
  }

  const startUs = Number(startedAt?.readBigInt64BE(0) ?? 0) * 1000
  const rows = [row(request?.toString() ?? null, startUs, address(coordinator), 0)]
  for (const [activity, eventId, source, elapsed, thread] of events) {
    const description = `${activity ?? "None"} [${thread ?? "None"}]`
    rows.push(row(description, timeuuidMicros(eventId as Buffer), address(source), elapsed?.readInt32BE(0) || null))
  }
  const durationUs = duration?.readInt32BE(0) ?? 0
  if (durationUs !== 0) rows.push(row("Request complete", startUs + durationUs, address(coordinator), durationUs))

  const title = paint("Tracing session: ", COLOR.magenta, display) + formatUuid(id)
  const header = HEADER.map((name) => headerCell(name, display))
  return `\n${title}\n\n${gridText(header, rows, { withBlankLine })}\n`
}

function localTimeText(us: number): string {
  const ms = Math.floor(us / 1000)
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString()
  const fraction = us % 1_000_000
  return `${local.slice(0, 10)} ${local.slice(11, 19)}${fraction === 0 ? "" : "." + String(fraction).padStart(6, "0")}`
}
