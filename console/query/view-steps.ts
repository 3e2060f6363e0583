// The steps from a query to a materialized view: preview its rows, see its cost, and create it.
import { make } from "../frame/dom.ts"

/** Returns the statement that a step sends for the user's, or the reason why there is none. */
export type Step = (statement: string, keyspaces: readonly string[]) => string | Error

const LEAD = /^(?:\s|(?:--|\/\/).*|\/\*[^]*?\*\/|(?:preview|explain)\b)*/i
const QUERY = /^(?:\(|(?:select|with|table|values)\b)/i
const DEFINITION = /^create\s+(?:or\s+replace\s+)?materialized\b/i
const STRING = /'[^']*'|\$\$[^]*?\$\$/g
const QUALIFIER = /\b(?:from|join)[\s(]+(?:(?:hop|tumble)[\s(]+)?(\w+|"\w+")\s*\./gi
const VIEW_NAME = /^(?:(?:\w+|"\w+")\.)?(?:\w+|"\w+")$/

export const NOT_ONE_QUERY = "Nothing was run: write or select one query, or one CREATE MATERIALIZED VIEW."

export function makeViewSteps(run: (step: Step) => void): HTMLElement {
  const name = make("input", { "aria-label": "View name", placeholder: "View name", spellcheck: "false" })
  const statementFor = (prefix: string, ...[statement, keyspaces]: Parameters<Step>): ReturnType<Step> => {
    const text = statement.replace(LEAD, "")
    if (DEFINITION.test(text)) return prefix + text
    if (!QUERY.test(text)) return new Error(NOT_ONE_QUERY)
    if (prefix === "PREVIEW ") return prefix + text
    if (VIEW_NAME.test(name.value.trim()))
      return `${prefix}CREATE MATERIALIZED VIEW ${qualified(name.value.trim(), text, keyspaces)} AS ${text}`
    name.focus()
    return new Error("Nothing was run: enter a name for the view, such as totals or shop.totals.")
  }
  const button = (label: string, title: string, prefix: string): HTMLElement => {
    const element = make("button", { class: "small", title }, label)
    element.addEventListener("click", ({ detail }) => detail > 1 || run((...given) => statementFor(prefix, ...given)))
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
    button("Cost", "Estimates the view's rows, size and build time", "EXPLAIN "),
    arrow(),
    button("Create", "Creates the view", ""),
  )
}

/** Like a preview, the view is in the keyspace that its query names. */
function qualified(name: string, query: string, keyspaces: readonly string[]): string {
  const keyspace = Array.from(query.replaceAll(STRING, "''").matchAll(QUALIFIER), ([, written = ""]) => written).find(
    (written) => keyspaces.includes(written.startsWith('"') ? written.slice(1, -1) : written.toLowerCase()),
  )
  return keyspace === undefined || name.includes(".") ? name : `${keyspace}.${name}`
}
