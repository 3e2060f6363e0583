// Renders metrics in the Prometheus text format, version 0.0.4: the help text, type and samples of each metric family.
// No client library is used, because each component keeps its own statistics, which a library's counters would only
// duplicate.
import type { Spread } from "../../coordinator/requests/latency-histogram.ts"

export type Labels = Readonly<Record<string, string>>

export interface Sample {
  readonly labels: Labels
  readonly value: number
}

export interface Family {
  readonly name: string
  readonly type: "counter" | "gauge" | "summary"
  readonly help: string
  readonly samples: Iterable<Sample>
  /** For a summary, the number of observations since the node started (its `_count` samples). */
  readonly counts?: Iterable<Sample>
}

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
  for (const { name, type, help, samples, counts = [] } of families) {
    let head = `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`
    for (const [suffix, all] of [
      ["", samples],
      ["_count", counts],
    ] as const) {
      for (const { labels, value } of all) {
        lines.push(`${head}${name}${suffix}{${[...sharedText, ...labelsText(labels)].join(",")}} ${value}\n`)
        head = ""
        if (lines.length < LINES_PER_PIECE) continue
        yield lines.join("")
        lines = []
      }
    }
  }
  yield lines.join("")
}

/**
 * Returns the quantile samples of a summary over the last few minutes, with each value divided by `perUnit`. Returns no
 * samples if nothing was recorded, so that dashboards draw nothing.
 */
export function quantiles(labels: Labels, spread: Spread, perUnit: number): Sample[] {
  if (spread.max === 0 && spread.mean === 0) return []
  return QUANTILES.map(([quantile, of]) => ({ labels: { ...labels, quantile }, value: spread[of] / perUnit }))
}

function labelsText(labels: Labels): string[] {
  return Object.entries(labels).map(([label, content]) => `${label}="${escaped(content)}"`)
}

function escaped(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n")
}
