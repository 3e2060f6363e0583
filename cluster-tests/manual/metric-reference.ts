// Lists every metric in Markdown, with the help text that /metrics prints.
import { LABELS, METRIC_GROUPS, NODE_LABELS } from "../../node/metrics/metric-definitions.ts"
import { codeList, escaped, table } from "./markdown.ts"

/** Returns the paragraphs of the page. */
export function metricReference(): string[] {
  const groups = Object.entries(METRIC_GROUPS).flatMap(([title, metrics]) => [
    `## ${title}`,
    ...table(
      ["Metric", "Type", "Labels", "Meaning"],
      Object.entries(metrics).map(([name, { type, labels, help }]) => [
        `\`${name}\``,
        type,
        codeList(labels),
        escaped(help),
      ]),
    ),
  ])
  const labels = Object.entries({ ...NODE_LABELS, ...LABELS }).map(([name, text]) => [`\`${name}\``, escaped(text)])
  return [...groups, "## Labels", ...table(["Label", "Value"], labels)]
}

export function undescribedMetrics(): string[] {
  return Object.values(METRIC_GROUPS).flatMap((metrics) =>
    Object.keys(metrics).filter((name) => metrics[name]!.help === ""),
  )
}
