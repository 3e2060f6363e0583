// The panel that shows a deployment's nodes, damage and long operations.
import { durationText } from "../../data/amount-text.ts"
import type { CqlContext } from "../frame/panel.ts"
import { makeCancelCell } from "./cancel-operation.ts"
import { type SectionSpec, mountSection } from "./health-section.ts"

const NODES: SectionSpec<"gossip_info"> = {
  table: "gossip_info",
  title: "Nodes",
  // Nodes that are down come first.
  keyOf: (node) => `${Number(node.alive || hasLeft(node))} ${node.dc} ${node.internal_address_and_port}`,
  columns: {
    Node: (node) => node.internal_address_and_port,
    Status: (node) =>
      node.alive ? { level: "good", text: "Up" } : { level: hasLeft(node) ? "idle" : "bad", text: "Down" },
    State: ({ status }) => status.toLowerCase(),
    "Client address": (node) => node.native_address_and_port,
    "Data centre": ({ dc }) => dc,
    Rack: ({ rack }) => rack,
  },
  summaryOf(nodes) {
    const members = nodes.filter((node) => !hasLeft(node))
    const up = members.filter(({ alive }) => alive).length
    return { level: up === members.length ? "good" : "bad", text: `${up} of ${members.length} up` }
  },
}

const DAMAGE: SectionSpec<"incomplete_ranges"> = {
  table: "incomplete_ranges",
  title: "Damage",
  keyOf: (row) => `${row.node} ${row.keyspace_name}.${row.table_name} ${row.cause}`,
  columns: { Node: ({ node }) => node, "Damage and remedy": ({ message }) => message },
  summaryOf: ({ length }) =>
    length === 0
      ? { level: "good", text: "None reported" }
      : { level: "bad", text: `${length} incomplete ${length === 1 ? "replica" : "replicas"}` },
}

const OPERATIONS: SectionSpec<"operations"> = {
  table: "operations",
  title: "Operations",
  keyOf: ({ id, state }) => `${Number(state === "unknown")} ${id}`,
  columns: {
    Id: ({ id }) => id,
    Node: ({ node }) => node ?? "all",
    Subject: (row) =>
      [[row.keyspace_name, row.table_name].filter(Boolean).join("."), row.detail].filter(Boolean).join(", "),
    State: ({ state }) => ({ level: state === "running" ? "good" : "warn", text: state }),
    Progress: ({ progress_percent: percent }) => (percent === null ? "" : `${percent}%`),
    Remaining: ({ remaining_seconds: seconds }) => (seconds === null ? "" : durationText(seconds * 1000)),
    "Waits for": (row) => row.waits_for ?? "",
  },
  summaryOf(rows) {
    const counts = [...Map.groupBy(rows, ({ state }) => state)].map(([state, { length }]) => `${length} ${state}`)
    return {
      level: rows.every(({ state }) => state === "running") ? "good" : "warn",
      text: counts.join(", ") || "None",
    }
  },
}

export function mount(element: HTMLElement, context: CqlContext): void {
  mountSection(element, context, NODES)
  mountSection(element, context, DAMAGE)
  mountSection(element, context, { ...OPERATIONS, action: (operation) => makeCancelCell(context, operation) })
}

function hasLeft({ status }: { readonly status: string }): boolean {
  return status === "LEFT"
}
