// One table of the Health panel, polled while its panel is shown. An error removes the rows, so old ones never look current.
import { type Row, keyedList, make, setAttributes, setText } from "../frame/dom.ts"
import type { CqlContext } from "../frame/panel.ts"
import { FORBIDDEN_RETRY_MS, isForbidden } from "../query/schema-source.ts"
import type { Lag } from "../views/view-lag.ts"
import type { Content } from "./health-sources.ts"

/** Text, or a coloured state. */
export type Cell = string | Lag

export interface SectionSpec<Item> {
  readonly title: string
  read(context: CqlContext): Promise<Content<Item>>
  readonly columns: Readonly<Record<string, (item: Item) => Cell>>
  /** Identifies the rows, and orders those that `order` does not. */
  keyOf(item: Item): string
  order?(a: Item, b: Item): number
  summaryOf(items: readonly Item[]): Lag
  /** Creates a row's last cell. */
  action?(item: Item): Row<Item>
}

export function mountSection<Item>(panel: HTMLElement, context: CqlContext, spec: SectionSpec<Item>): void {
  const [summary, note, body] = [make("span", { role: "status" }), make("p", { class: "note" }), make("tbody")]
  const titles = [...Object.keys(spec.columns), ...(spec.action === undefined ? [] : [""])]
  const head = make("thead", {}, make("tr", {}, ...titles.map((title) => make("th", { scope: "col" }, title))))
  const table = make("table", { class: "data-grid" }, head, body)
  const showRows = keyedList(body, spec.keyOf, (item) => rowOf(spec, item))
  let pending: Promise<Content<Item>> | null = null
  let dueMs = 0

  function show(state: Lag, text = "", rows: readonly Item[] = []): void {
    showCell(summary, state)
    setText(note, text)
    table.hidden = rows.length === 0
    const byKey = (a: Item, b: Item): number => spec.keyOf(a).localeCompare(spec.keyOf(b), "en", { numeric: true })
    showRows(rows.toSorted((a, b) => spec.order?.(a, b) || byKey(a, b)))
  }

  function reset(): void {
    pending = null
    dueMs = 0
    show({ level: "idle", text: "Reading…" })
  }

  async function poll(): Promise<void> {
    const asked = (pending = spec.read(context))
    const result = await asked.catch((error: Error) => error)
    if (pending !== asked) return
    pending = null
    if (!(result instanceof Error)) {
      const { level, text } = spec.summaryOf(result.rows)
      const isWhole = result.note === ""
      const state = {
        level: level === "good" && !isWhole ? "idle" : level,
        text: isWhole ? text : `${text} (incomplete)`,
      }
      return show(state, result.note, result.rows)
    }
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

function rowOf<Item>(spec: SectionSpec<Item>, first: Item): Row<Item> {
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
  const isText = typeof cell === "string"
  setAttributes(element, { class: isText ? "" : "lag", "data-level": isText ? "" : cell.level })
  setText(element, isText ? cell : cell.text)
}
