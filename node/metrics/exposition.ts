// The text that Prometheus reads, version 0.0.4: for each family its help, its type and its samples. The figures are counted where
// they arise, so that a client library's own counters would only be copies of them.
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
  /** Of a summary: how many values there were since the start. */
  readonly counts?: Iterable<Sample>
}

/** Some milliseconds of work. */
const LINES_PER_PIECE = 250
const QUANTILES = [
  ["0.5", "p50"],
  ["0.75", "p75"],
  ["0.95", "p95"],
  ["0.98", "p98"],
  ["0.99", "p99"],
  ["0.999", "p999"],
] as const

/** The text, in pieces of whole lines; samples are asked for as far as the piece needs them. `shared`: labels of every sample. */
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

/** The quantiles of the last minutes; `perUnit`: what a value is divided by. Nothing came: no samples, as there is nothing to draw. */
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
