// Renders metrics in the Prometheus text format, version 0.0.4: the help text, type and samples of each metric family.
// No client library is used, because each component keeps its own statistics, which a library's counters would only
// duplicate.
import { type LatencyHistogram, spreadOf } from "../../coordinator/requests/latency-histogram.ts"

export type Labels = Readonly<Record<string, string>>

export interface Sample {
  readonly labels: Labels
  readonly value: number
  /** Marks the totals of a summary. */
  readonly suffix?: "_sum" | "_count"
}

export interface Family {
  readonly name: string
  readonly type: "counter" | "gauge" | "summary"
  readonly help: string
  readonly samples: Iterable<Sample>
}

export const MICROS_PER_SECOND = 1_000_000
/** Limits each piece to a few milliseconds of work. */
const LINES_PER_PIECE = 250
const QUANTILES = [
  ["0.5", "p50"],
  ["0.75", "p75"],
  ["0.95", "p95"],
  ["0.98", "p98"],
  ["0.99", "p99"],
  ["0.999", "p999"],
] as const

/**
 * Renders the families in pieces of whole lines. Samples are consumed lazily, as each piece needs them. The labels in
 * `shared` are added to every sample.
 */
export function* metricsPieces(families: readonly Family[], shared: Labels): Generator<string> {
  const sharedText = labelsText(shared)
  let lines: string[] = []
  for (const { name, type, help, samples } of families) {
    let head = `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`
    for (const { labels, value, suffix = "" } of samples) {
      lines.push(`${head}${name}${suffix}{${[...sharedText, ...labelsText(labels)].join(",")}} ${value}\n`)
      head = ""
      if (lines.length < LINES_PER_PIECE) continue
      yield lines.join("")
      lines = []
    }
  }
  yield lines.join("")
}

export function one(value: number, labels: Labels = {}): Sample[] {
  return [{ labels, value }]
}

/**
 * Returns the samples of a summary of the combined histograms, with each value divided by `perUnit`. The totals cover
 * the node's uptime, and the quantiles the last few minutes. Without recent values there are no quantiles, so that
 * dashboards draw nothing.
 */
export function summary(labels: Labels, histograms: readonly LatencyHistogram[], perUnit: number): Sample[] {
  const spread = spreadOf(histograms)
  const total = (of: "sum" | "count"): number => histograms.reduce((sum, histogram) => sum + histogram[of], 0)
  const quantiles = spread.max === 0 && spread.mean === 0 ? [] : QUANTILES
  return [
    ...quantiles.map(([quantile, of]) => ({ labels: { ...labels, quantile }, value: spread[of] / perUnit })),
    { labels, suffix: "_sum", value: total("sum") / perUnit },
    { labels, suffix: "_count", value: total("count") },
  ]
}

function labelsText(labels: Labels): string[] {
  return Object.entries(labels).map(([label, content]) => `${label}="${escaped(content)}"`)
}

function escaped(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n")
}
