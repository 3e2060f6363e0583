// The generated parts of the manual that show what views cost.
import type { Row } from "../report.ts"
import { labelled, rowWith, table, text } from "./markdown.ts"
import type { Results } from "./runs.ts"

const VIEWS = {
  summary: "Totals by product",
  status: "Counts by status",
  category: "Totals by category, over a join",
  product: "Totals by product, joined with its name",
  top10: "The top 10 customers",
  latest: "Each customer's latest sale",
  anti: "Customers without sales",
  shortages: "Items in short supply, over three tables",
}
const MEASURES = {
  "build s": "Build and first read, s",
  refresh: "PostgreSQL's refresh of one copy, s",
  "burst change us": "A change in a burst, µs",
  "steady change us": "A change at 1,000 a second, µs",
  "busy read p50 ms": "Median latency of a read at that rate, ms",
  "busy read p99 ms": "Its 99th percentile, ms",
  "crash read elapsed ms": "Latency of the first read through a node after `kill -9`, ms",
  "missed all s": "Restart after 15,000 missed changes, s",
  "join s": "Adding a node, s",
  "largest node MiB": "Memory of the largest node, MiB",
  "disk MiB": "Disk, MiB",
}
const FORMS = {
  "No view": "none",
  "By status, entries": "status entries",
  "By status, totals": "status totals",
  "Top 10, totals": "top10 totals",
  "Grouped join, totals": "category totals",
}
const READERS = { none: "None", "a scan": "A scan of an aggregate", stages: "The grouped join" }

export const VIEW_SECTIONS: Readonly<Record<string, (results: Results) => string>> = {
  replicated,
  keyReads: ({ rows }) =>
    table(rows.keyReads, { Form: "form", Nodes: "nodes", Messages: "messages", Bytes: "bytes", "CPU µs": "cpu us" }),
  views,
  engines,
  currentReads: ({ rows }) =>
    table(
      rows.currentReads.filter((row) => "view" in row),
      {
        View: ({ view }) => (view === "asynchronous" ? "Asynchronous" : `\`${view}\``),
        Clients: "clients",
        "Pairs a second": "pairs a second",
        "CPU µs for each": "CPU us",
        "Median ms": "median ms",
      },
    ),
  serialReads: ({ rows }) =>
    table(labelled(rows.currentReads, "reader", READERS), {
      "Beside one continuous `SERIAL` reader": "label",
      "Writes a second": "writes a second",
      "Reads a second": "reads a second",
    }),
}

function replicated({ rows }: Results): string {
  const builds = rowWith(rows.replicated, { measure: "build s" })
  const refreshes = Object.values(FORMS).map((form) => [form, builds[`${form.split(" ")[0]} postgres`] ?? null])
  const all = [...rows.replicated, { measure: "refresh", ...Object.fromEntries(refreshes) } as Row]
  return table(labelled(all, "measure", MEASURES), { Measurement: "label", ...FORMS })
}

function views({ rows }: Results): string {
  const ours = rows.views.filter(({ engine, nodes }) => engine === "belvedere" && nodes === "1")
  return table(labelled(ours, "view", { none: "No view", ...VIEWS }), {
    View: "label",
    Stages: "stages",
    "Build s": "build s",
    "Change µs": "change us",
    "Change on three nodes µs": ({ view = null }) => rowWith(rows.views, { nodes: "3", view })["change us"],
    "Delay ms": "delay ms",
    "First read ms": "next read ms",
    "Read ms": "read ms",
    "Table ms": "table ms",
  })
}

function engines({ rows }: Results): string {
  const costs = { "Build s": "build s", "Change µs": "change us", "Read ms": "read ms" }
  const all = Object.entries({ postgres: "PostgreSQL", turso: "Turso" }).flatMap(([engine, name]) =>
    labelled(
      rows.views.filter((row) => row["engine"] === engine),
      "view",
      VIEWS,
    ).map((row): Row => ({ ...row, name })),
  )
  const marked =
    (field: string) =>
    (row: Row): string => {
      const ours = rowWith(rows.views, { engine: "belvedere", nodes: "1", view: String(row["view"]) })
      const cost = Number(row[field])
      return cost < Number(ours[field]) ? `**${text(cost)}**` : text(cost)
    }
  const columns = Object.fromEntries(Object.entries(costs).map(([heading, field]) => [heading, marked(field)]))
  return table(
    all.filter(({ result }) => result === "right"),
    { Engine: "name", View: "label", ...columns },
  )
}
