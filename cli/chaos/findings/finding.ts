// The result of the analysis, and the wording that the rules share.
import { ROW_MARKER, ROW_RANGE, type RecordedCell, STATIC_ROW } from "../../../node/recording/request-record.ts"
import type { Request } from "./history.ts"

export type FindingKind = "applied-twice" | "conditional-retried" | "stale-read" | "mixed-conditional" | "client-clock"

export interface ExampleStep {
  /** Milliseconds since 1970. */
  readonly atMs: number
  readonly text: string
}

/** One mistake in one statement. `count` is the number of requests that showed it. */
export interface Finding {
  readonly kind: FindingKind
  readonly title: string
  readonly statement: string
  readonly count: number
  readonly example: readonly ExampleStep[]
  readonly advice: string
}

/** One request that shows a mistake. */
export interface Occurrence extends Pick<Finding, "kind" | "title" | "example" | "advice"> {
  readonly request: Request
}

/** Describes a request and its response, followed by `remark`. */
export function step(request: Request, remark: string): ExampleStep {
  const { atMs, node, connection, statement, values, consistency, response } = request
  const bound = values.length === 0 ? "" : ` with (${values.join(", ")})`
  const result = response === undefined ? "no response" : response === "ok" ? "success" : response
  return { atMs, text: `${connection} sent ${statement}${bound} to ${node} at ${consistency}: ${result}. ${remark}` }
}

/** Names the row of a cell, as in `shop.carts (id = 7, item = 2)`. */
export function rowName({ table, key }: { readonly table: string; readonly key: string }, row = ""): string {
  return `${table} (${["", STATIC_ROW, ROW_RANGE].includes(row) ? key : `${key}, ${row}`})`
}

/** Describes a cell as a noun phrase. */
export function cellText({ row, column, path, value }: RecordedCell): string {
  if (column === undefined) return `the deletion of the ${row === undefined ? "partition" : "row"}`
  if (column === ROW_MARKER) return "the row"
  if (value === undefined) return `the deletion of ${path === undefined ? "" : "an element of "}${column}`
  return path === undefined ? `${column} = ${value}` : `the element ${value} of ${column}`
}
