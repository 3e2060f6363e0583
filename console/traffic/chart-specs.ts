// What each of the Traffic panel's charts shows.
import type { TrafficSample } from "../../cli/local/console/traffic-types.ts"
import { colorOf } from "../frame/watch.ts"

export interface ChartSpec {
  readonly title: string
  readonly note: string
  /** The axis reaches at least this value, so that noise does not fill the chart. */
  readonly minTop: number
  /** The value of a series that a sample does not have. Null leaves a gap. */
  readonly absent: 0 | null
  /** The value of each series, by its name. */
  valuesOf(sample: TrafficSample): Readonly<Record<string, number | null>>
  colorOf(series: string): string
  format(value: number): string
}

const ERROR_COLORS: Readonly<Record<string, string>> = {
  Unavailable: "#e5484d",
  WriteTimeout: "#e08a00",
  ReadTimeout: "#9a5cf0",
  WriteFailure: "#c2559b",
  ReadFailure: "#3aa0c9",
  Overloaded: "#8a7356",
  CasWriteUnknown: "#7a9a1f",
  Invalid: "#5b6ee0",
  Unauthorized: "#12a594",
}
const formatCount = formatter(["", "k", "M"])
const formatBytes = formatter([" B", " kB", " MB", " GB"])
const formatMs = formatter([" ms", " s"])

export const CHART_SPECS: readonly ChartSpec[] = [
  {
    title: "Throughput",
    note: "requests per second",
    minTop: 10,
    absent: 0,
    valuesOf: ({ readsPerSecond, writesPerSecond }) => ({ reads: readsPerSecond, writes: writesPerSecond }),
    colorOf: (series) => (series === "reads" ? "#3d7eea" : "#12a594"),
    format: formatCount,
  },
  {
    title: "Latency",
    note: "at the coordinator",
    minTop: 1,
    absent: null,
    valuesOf: ({ p50Ms, p99Ms }) => ({ median: p50Ms, p99: p99Ms }),
    colorOf: (series) => (series === "median" ? "#3d7eea" : "#e08a00"),
    format: formatMs,
  },
  {
    title: "Errors",
    note: "per second",
    minTop: 2,
    absent: 0,
    valuesOf: ({ errorsPerSecond }) => errorsPerSecond,
    colorOf: (type) => ERROR_COLORS[type] ?? "#808a99",
    format: formatCount,
  },
  {
    title: "Hints",
    note: "stored for other nodes",
    minTop: 1000,
    absent: null,
    valuesOf: ({ hintBytes }) => hintBytes,
    colorOf,
    format: formatBytes,
  },
  {
    title: "View lag",
    note: "oldest pending update",
    minTop: 2000,
    absent: null,
    valuesOf: ({ viewLagMs }) => viewLagMs,
    colorOf,
    format: formatMs,
  },
  {
    title: "CPU",
    note: "100% is one core",
    minTop: 20,
    absent: null,
    valuesOf: ({ cpuPercent }) => cpuPercent,
    colorOf,
    format: (percent) => `${Math.round(percent)}%`,
  },
  {
    title: "Memory",
    note: "resident",
    minTop: 100e6,
    absent: null,
    valuesOf: ({ residentBytes }) => residentBytes,
    colorOf,
    format: formatBytes,
  },
]

/** Each unit is a thousand times the one before. */
function formatter(units: readonly string[]): (value: number) => string {
  return (value) => {
    const power = Math.max(
      0,
      units.findLastIndex((_, index) => value >= 1000 ** index),
    )
    const scaled = value / 1000 ** power
    return value === 0 ? "0" : `${Number(scaled.toFixed(scaled < 1 ? 2 : scaled < 20 ? 1 : 0))}${units[power]}`
  }
}
