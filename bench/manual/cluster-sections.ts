// The generated parts of the manual that show requests to three nodes.
import { maxOf, minOf } from "../../data/support/arrays.ts"
import type { Row } from "../report.ts"
import { rowWith, table, text } from "./markdown.ts"
import { request } from "./requests.ts"
import type { Results } from "./runs.ts"

const FAULTS: Readonly<Record<string, string>> = {
  dead: "Dead",
  none: "Well",
  "slow-link": "1 s on each link",
  "slow-disk": "1 s for each sync",
  "full-disk": "Full disk",
}
const VIEW_WRITES = ["view1", "view3", "synchronous"]

export const CLUSTER_SECTIONS: Readonly<Record<string, (results: Results) => string>> = {
  saturated: ({ rows }) =>
    table(ours(rows.threeNodes), {
      Request: request,
      "Per second": "requests/s",
      "Cassandra per second": (row) => theirs(rows.threeNodes, row)["requests/s"],
      "CPU µs": "saturated us",
      "Cassandra CPU µs": (row) => theirs(rows.threeNodes, row)["saturated us"],
      "CPU ratio": (row) => ratio(rows.threeNodes, row, "saturated us"),
      Steady: "warm",
      "Cassandra steady": (row) => theirs(rows.threeNodes, row)["warm"],
    }),
  syncModes: ({ rows }) =>
    table(rows.syncModes, {
      Request: request,
      Database: "name",
      Mode: (row) => `\`${row["sync"]}\``,
      "Saturated, per second": "requests/s",
      "Saturated, CPU µs": "saturated us",
      "Moderate, CPU µs": "steady us",
      "Median ms": "p50 ms",
      "p99 ms": "p99 ms",
      Steady: "warm",
      Errors: "errors",
    }),
  fixedRate: ({ rows }) =>
    table(rows.threeNodes, {
      Request: request,
      Database: "name",
      "CPU µs": "steady us",
      "Median ms": "p50 ms",
      "p99 ms": "p99 ms",
      "Wake-ups": "wake-ups",
      "Reads and writes of files and sockets": "I/O calls",
      Errors: "errors",
    }),
  viewLag: ({ rows }) =>
    table(
      rows.threeNodes.filter(({ workload }) => workload === "view1"),
      { Database: "name", "Median lag, ms": "lag p50 ms", "p99 ms": "lag p99 ms" },
    ),
  cluster: ({ rows }) =>
    table(
      VIEW_WRITES.map((name) => rows.cluster.find(({ workload }) => String(workload).split(" ")[0] === name) ?? {}),
      { Request: request, "Per second": "requests/s", "CPU µs": "settled us", "p99 ms": "p99 ms" },
    ),
  ailing: ({ rows }) =>
    table(rows.ailing, {
      "Third node": ({ fault }) => FAULTS[String(fault)],
      Request: request,
      "Per second": "requests/s",
      "Throughput ratio": "throughput",
      "p99 ms": "p99 ms",
      "p99 ratio": "p99",
      Errors: "errors",
    }),
  cores,
}

export function clusterHeadline({ rows }: Results): string {
  const all = ours(rows.threeNodes)
  const steady = all.filter((row) => row["warm"] === "yes" && theirs(rows.threeNodes, row)["warm"] === "yes")
  const range = (field: string): string => {
    const ratios = steady.map((row) => ratio(rows.threeNodes, row, field))
    return `${text(minOf(ratios))} to ${text(maxOf(ratios))} times less`
  }
  return [
    `In ${steadyWorkloads(steady.length, all.length)},`,
    `three nodes at \`QUORUM\` need ${range("saturated us")} when saturated, and ${range("steady us")} at a moderate rate.`,
  ].join("\n")
}

/** Names the workloads that a headline counts. A server that is still warming up would distort its ratios. */
export function steadyWorkloads(steady: number, all: number): string {
  return steady === all
    ? `each of ${all} workloads`
    : `the ${steady} of ${all} workloads in which both databases became steady`
}

function cores({ rows }: Results): string {
  const at =
    (results: readonly Row[]) =>
    ({ workload = null }: Row): number => {
      const row = rowWith(ours(results), { workload })
      return (Number(row["steady us"]) * Number(row["rate"])) / 1e6
    }
  return table(ours(rows.threeNodes), {
    Request: (row) =>
      `${request(row)}${row["workload"] === "conditional" ? ", at a quarter of the first two rates" : ""}`,
    "Cores for 1,000 a second": at(rows.lowRate),
    "For 10,000 a second": at(rows.highRate),
    "For 100,000 a second, pipelined": (row) => Number(row["saturated us"]) / 10,
  })
}

function ours(rows: readonly Row[]): Row[] {
  return rows.filter(({ name }) => name === "Belvedere")
}

function theirs(rows: readonly Row[], { workload = null }: Row): Row {
  return rowWith(rows, { name: "Cassandra", workload })
}

/** Cassandra's value as a multiple of ours. */
function ratio(rows: readonly Row[], row: Row, field: string): number {
  return Number(theirs(rows, row)[field]) / Number(row[field])
}
