// The result of the analysis, and the wording that the rules share. Rules show values only through a Wording, which
// hides secrets.
import { ROW_MARKER, ROW_RANGE, type RecordedCell, STATIC_ROW } from "../../../node/recording/request-record.ts"
import type { Request } from "./history.ts"
import type { Secrets } from "./secrets.ts"
import type { ColumnValue } from "./values.ts"

export type FindingKind =
  | "applied-twice"
  | "new-id-on-retry"
  | "change-repeated"
  | "conditional-retried"
  | "lost-update"
  | "partial-write"
  | "stale-read"
  | "mixed-conditional"
  | "client-clock"

export interface ExampleStep {
  /** Milliseconds since 1970. */
  readonly atMs: number
  readonly text: string
}

/** One mistake in one statement. `count` is the number of requests that showed it. */
export interface Finding {
  readonly kind: FindingKind
  readonly title: string
  /** True if the finding depends on what the application seems to intend, so that a correct one could cause it. */
  readonly isInferred: boolean
  readonly statement: string
  readonly count: number
  readonly example: readonly ExampleStep[]
  readonly advice: string
}

/** One request that shows a mistake. */
export interface Occurrence extends Pick<Finding, "kind" | "title" | "isInferred" | "advice"> {
  readonly request: Request
  readonly example: (wording: Wording) => ExampleStep[]
}

const MAX_SHOWN_ELEMENTS = 5

export class Wording {
  readonly #secrets: Secrets

  constructor(secrets: Secrets) {
    this.#secrets = secrets
  }

  /** Describes a request and its response, followed by `remark`. */
  readonly step = (request: Request, remark: string): ExampleStep => {
    const { atMs, node, connection, consistency, response } = request
    const [statement, values] = [this.#secrets.statement(request), this.#secrets.values(request)]
    const bound = values.length === 0 ? "" : ` with (${values.join(", ")})`
    const result = response === undefined ? "no response" : response === "ok" ? "success" : response
    return { atMs, text: `${connection} sent ${statement}${bound} to ${node} at ${consistency}: ${result}. ${remark}` }
  }

  /** Names the row of a cell, as in `shop.carts (id = 7, item = 2)`. */
  readonly rowName = ({ table, key }: { readonly table: string; readonly key: string }, row = ""): string =>
    `${table} (${this.#secrets.key(["", STATIC_ROW, ROW_RANGE].includes(row) ? key : `${key}, ${row}`)})`

  readonly valueText = (cell: RecordedCell): string => this.#secrets.cell(cell)

  /** Describes a cell as a noun phrase. */
  readonly cellText = (cell: RecordedCell): string => {
    const { row, column, path } = cell
    if (column === undefined) return `the deletion of the ${row === undefined ? "partition" : "row"}`
    if (column === ROW_MARKER) return "the row"
    if (cell.value === undefined) return `the deletion of ${path === undefined ? "" : "an element of "}${column}`
    const value = this.valueText(cell)
    return path === undefined ? `${column} = ${value}` : `the element ${value} of ${column}`
  }

  readonly columnText = ({ column, live }: ColumnValue): string => {
    const values = live.slice(-MAX_SHOWN_ELEMENTS).map(this.valueText).join(", ")
    if (live[0]?.path === undefined) return `${column} = ${values || "null"}`
    return `${column} = [${live.length > MAX_SHOWN_ELEMENTS ? "..., " : ""}${values}]`
  }
}
