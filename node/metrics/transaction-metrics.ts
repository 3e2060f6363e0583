// The metrics of the transactions that this node coordinates.
import type { SystemSource } from "../system-tables/system-source.ts"
import { type Family, summary } from "./exposition.ts"
import { family } from "./metric-definitions.ts"

export function transactionFamilies(system: SystemSource): Family[] {
  const transactions = system.transactions?.()
  if (transactions === undefined) return []
  const { outcomes, restarts, blockers, queue, latency } = transactions
  return [
    family(
      "belvedere_transactions_total",
      Object.entries(outcomes).map(([outcome, value]) => ({ labels: { outcome }, value })),
    ),
    family("belvedere_transactions_in_progress", [
      { labels: { state: "running" }, value: queue.running },
      { labels: { state: "queued" }, value: queue.size - queue.running },
    ]),
    family("belvedere_transaction_restarts_total", [{ labels: {}, value: restarts }]),
    family("belvedere_transaction_recoveries_total", [{ labels: {}, value: blockers.recovered }]),
    family("belvedere_transaction_latency_seconds", summary({}, [latency], 1e6)),
  ]
}
