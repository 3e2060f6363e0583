// Merges the metrics of a machine's nodes. The text format allows each family only once, so the samples are regrouped.
// Their label cassandra_node tells the nodes apart.
import { metricsPieces } from "./exposition.ts"
import { family } from "./metric-definitions.ts"

/** `texts` has the output of `metricsPieces` for each port, or null if that node did not respond. */
export function* machineMetrics(
  ports: readonly number[],
  texts: readonly (Buffer | null)[],
): Generator<Buffer | string> {
  const samples = ports.map((port, index) => ({
    labels: { admin_port: String(port) },
    value: Number(texts[index] !== null),
  }))
  yield* metricsPieces([family("belvedere_machine_node_up", samples)], {})
  const families = new Map<string, Buffer[]>()
  for (const text of texts.filter((each) => each !== null)) {
    for (let start = 0, end = 0; start < text.length; start = end) {
      const headEnd = text.indexOf("\n", text.indexOf("\n", start) + 1) + 1
      end = text.indexOf("\n# HELP ", start) + 1 || text.length
      const head = text.toString("utf8", start, headEnd)
      families.set(head, [...(families.get(head) ?? []), text.subarray(headEnd, end)])
    }
  }
  for (const [head, parts] of families) yield Buffer.concat([Buffer.from(head), ...parts])
}
