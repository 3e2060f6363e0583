// The tree of keyspaces, tables and columns. It is updated in place, so open branches stay open.
import type { SchemaColumn, SchemaKeyspace, SchemaTable } from "../../cli/local/console/query-responses.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { type Row, keyedList, make, setText } from "../frame/dom.ts"
import { type SchemaSource, qualifiedName } from "./schema-source.ts"

export interface TreeActions {
  insert(text: string): void
  run(statement: string): void
}

const BADGES: Readonly<Record<string, string>> = { partition_key: "PK", clustering: "CK", static: "static" }

export function makeSchemaTree(actions: TreeActions): Row<SchemaSource> {
  const problem = make("p", { class: "error", hidden: true })
  const list = make("div")
  const show = keyedList<SchemaKeyspace>(
    list,
    ({ name }) => name,
    (keyspace) => keyspaceBranch(keyspace, actions),
  )
  return {
    element: make("section", { id: "schema", "aria-label": "Schema" }, make("h2", {}, "Schema"), problem, list),
    update({ keyspaces, error }) {
      problem.hidden = error === null
      setText(problem, error?.message ?? "")
      show(keyspaces)
    },
  }
}

function keyspaceBranch({ name, isSystem }: SchemaKeyspace, actions: TreeActions): Row<SchemaKeyspace> {
  const list = make("div")
  const show = keyedList<SchemaTable>(
    list,
    (table) => `${table.name} ${table.isView}`,
    (table) => tableBranch(table, actions),
  )
  const summary = make("summary", { class: isSystem ? "note" : "keyspace", title: name }, name)
  return { element: make("details", { open: !isSystem }, summary, list), update: ({ tables }) => show(tables) }
}

function tableBranch(table: SchemaTable, { insert, run }: TreeActions): Row<SchemaTable> {
  const list = make("div")
  const show = keyedList<SchemaColumn>(
    list,
    (column) => JSON.stringify(column),
    ({ name, type, kind }) => ({
      element: make(
        "button",
        {
          class: "schema-column",
          title: `${name} ${type} (${kind.replace("_", " ")})`,
          click: () => insert(quoteIdentifier(name)),
        },
        make("span", {}, name),
        make("b", {}, BADGES[kind] ?? ""),
        make("small", {}, type),
      ),
      update: () => undefined,
    }),
  )
  const name = qualifiedName(table)
  const button = (text: string, statement: string): HTMLElement =>
    make("button", { class: "small", click: () => run(statement) }, text)
  const element = make(
    "details",
    {},
    make("summary", { title: name }, table.name, table.isView ? make("small", {}, " view") : ""),
    list,
    make(
      "div",
      { class: "schema-actions" },
      button("Rows", `SELECT * FROM ${name};`),
      button("Describe", `DESCRIBE ${name};`),
    ),
  )
  return { element, update: ({ columns }) => show(columns) }
}
