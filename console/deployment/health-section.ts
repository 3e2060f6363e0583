// A table of system_views, polled while its panel is shown. An error removes the rows, so old ones never look current.
import type { HealthResponse, HealthRows } from "../../cli/console/health-types.ts"
import { type Row, keyedList, make, setAttributes, setText } from "../frame/dom.ts"
import type { CqlContext } from "../frame/panel.ts"
import { FORBIDDEN_RETRY_MS, isForbidden } from "../query/schema-source.ts"
import type { Lag } from "../views/view-lag.ts"

/** Text, or a coloured state. */
type Cell = string | Lag

export interface SectionSpec<Table extends keyof HealthRows, Item = HealthRows[Table]> {
  readonly table: Table
  readonly title: string
  readonly columns: Readonly<Record<string, (item: Item) => Cell>>
  /** Identifies and orders the rows. */
  keyOf(item: Item): string
  summaryOf(items: readonly Item[]): Lag
  /** Creates a row's last cell. */
  action?(item: Item): Row<Item>
}

const TIMEOUT_MS = 20_000

export function mountSection<Table extends keyof HealthRows>(
  panel: HTMLElement,
  context: CqlContext,
  spec: SectionSpec<Table>,
): void {
  type Response = HealthResponse<HealthRows[Table]>
  const [summary, note, body] = [make("span", { role: "status" }), make("p", { class: "note" }), make("tbody")]
  const titles = [...Object.keys(spec.columns), ...(spec.action === undefined ? [] : [""])]
  const head = make("thead", {}, make("tr", {}, ...titles.map((title) => make("th", { scope: "col" }, title))))
  const table = make("table", { class: "data-grid" }, head, body)
  const showRows = keyedList(body, spec.keyOf, (item) => rowOf(spec, item))
  let pending: Promise<Response> | null = null
  let dueMs = 0

  function show(state: Lag, text = "", rows: Response["rows"] = []): void {
    showCell(summary, state)
    setText(note, text)
    table.hidden = rows.length === 0
    showRows(rows.toSorted((a, b) => spec.keyOf(a).localeCompare(spec.keyOf(b), "en", { numeric: true })))
  }

  function reset(): void {
    pending = null
    dueMs = 0
    show({ level: "idle", text: "Reading…" })
  }

  async function poll(): Promise<void> {
    const asked = (pending = context.request<Response>(
      "POST",
      "/console/health",
      { table: spec.table },
      AbortSignal.timeout(TIMEOUT_MS),
    ))
    const result = await asked.catch((error: Error) => error)
    if (pending !== asked) return
    pending = null
    if (!(result instanceof Error))
      return show(
        spec.summaryOf(result.rows),
        result.hasMore ? `system_views.${spec.table} has more rows.` : "",
        result.rows,
      )
    if (!isForbidden(result)) return show({ level: "warn", text: "Unknown" }, result.message)
    dueMs = performance.now() + FORBIDDEN_RETRY_MS
    show({ level: "idle", text: "Not permitted" }, result.message)
  }

  reset()
  context.onLogin(reset)
  context.onWatch(() => {
    if (panel.hidden) reset()
    else if (pending === null && performance.now() >= dueMs) void poll()
  })
  const heading = make("div", { class: "heading" }, make("h2", {}, spec.title), summary)
  panel.append(make("section", { "aria-label": spec.title, tabindex: -1 }, heading, note, table))
}

function rowOf<Table extends keyof HealthRows>(
  spec: SectionSpec<Table>,
  first: HealthRows[Table],
): Row<HealthRows[Table]> {
  const cells = Object.values(spec.columns).map((valueOf) => ({ valueOf, element: make("td") }))
  const action = spec.action?.(first)
  return {
    element: make("tr", {}, ...cells.map(({ element }) => element), action?.element ?? ""),
    update(item) {
      for (const { element, valueOf } of cells) showCell(element, valueOf(item))
      action?.update(item)
    },
  }
}

function showCell(element: HTMLElement, cell: Cell): void {
  if (typeof cell === "string") return setText(element, cell)
  setAttributes(element, { class: "lag", "data-level": cell.level })
  setText(element, cell.text)
}
