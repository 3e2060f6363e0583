// The steps from a query to a materialized view: preview its rows, see its cost, and create it.
import { make } from "../frame/dom.ts"

/** Returns the statement that a step sends for the user's, or the reason why there is none. */
export type Step = (statement: string) => string | Error

const LEAD = /^(?:\s|(?:--|\/\/).*|\/\*[^]*?\*\/|(?:preview|explain)\b)*/i
const QUERY = /^(?:\(|(?:select|with|table|values)\b)/i
const DEFINITION = /^create\s+(?:or\s+replace\s+)?materialized\b/i
const VIEW_NAME = /^(?:(?:\w+|"\w+")\.)?(?:\w+|"\w+")$/

export const NOT_ONE_QUERY = "Nothing was run: write or select one query, or one CREATE MATERIALIZED VIEW."

export function makeViewSteps(run: (step: Step) => void): HTMLElement {
  const name = make("input", { "aria-label": "View name", placeholder: "View name", spellcheck: "false" })
  const statementFor = (prefix: string, statement: string): ReturnType<Step> => {
    const text = statement.replace(LEAD, "")
    if (DEFINITION.test(text)) return prefix + text
    if (!QUERY.test(text)) return new Error(NOT_ONE_QUERY)
    if (prefix === "PREVIEW ") return prefix + text
    if (VIEW_NAME.test(name.value.trim())) return `${prefix}CREATE MATERIALIZED VIEW ${name.value.trim()} AS ${text}`
    name.focus()
    return new Error("Nothing was run: enter a name for the view, such as totals or shop.totals.")
  }
  const button = (label: string, title: string, prefix: string): HTMLElement => {
    const element = make("button", { class: "small", title }, label)
    element.addEventListener("click", ({ detail }) => detail > 1 || run((statement) => statementFor(prefix, statement)))
    return element
  }
  const arrow = (): HTMLElement => make("span", { "aria-hidden": "true" }, "→")
  return make(
    "div",
    { id: "view-steps", role: "group", "aria-label": "Materialized view" },
    make("span", {}, "Materialized view"),
    name,
    button("Preview", "Runs the query once, and stores nothing", "PREVIEW "),
    arrow(),
    button("Cost", "Shows what the view would store, and what writes and reads would cost", "EXPLAIN "),
    arrow(),
    button("Create", "Creates the view", ""),
  )
}
