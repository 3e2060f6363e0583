import type { StatementResponse } from "../../cli/local/console/query-responses.ts"
import { make } from "../frame/dom.ts"

const IS_NUMERIC = /^((tiny|small|big|var)?int|counter|decimal|float|double)$/

/** Creates the table of one page of rows. `isChanged` selects the rows to highlight. */
export function makeGrid(
  { columns, rows }: StatementResponse,
  isChanged?: (row: StatementResponse["rows"][number]) => boolean,
): HTMLElement {
  const classes = columns.map(({ type }) => IS_NUMERIC.test(type) && "numeric")
  const headers = columns.map(({ name, type }, index) =>
    make("th", { scope: "col", class: classes[index] }, make("span", {}, name), make("small", {}, type)),
  )
  const body = make("tbody")
  for (const row of rows) {
    const cells = row.map((text, index) =>
      make("td", { class: classes[index] }, text === null ? make("i", {}, "null") : make("div", {}, text)),
    )
    body.append(make("tr", { class: isChanged?.(row) && "changed" }, ...cells))
  }
  return make("table", { class: "data-grid" }, make("thead", {}, make("tr", {}, ...headers)), body)
}
