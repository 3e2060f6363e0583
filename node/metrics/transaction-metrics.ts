// The metrics of the transactions that this node coordinates.
import type { SystemSource } from "../system-tables/system-source.ts"
import { type Family, summary } from "./exposition.ts"

export function transactionFamilies(system: SystemSource): Family[] {
  const transactions = system.transactions?.()
  if (transactions === undefined) return []
  const { outcomes, restarts, blockers, queue, latency } = transactions
  return [
    {
      name: "belvedere_transactions_total",
      type: "counter",
      help: "Transactions that have ended, by outcome.",
      samples: Object.entries(outcomes).map(([outcome, value]) => ({ labels: { outcome }, value })),
    },
    {
      name: "belvedere_transactions_in_progress",
      type: "gauge",
      help: "Transactions that are running, or queued behind others on this node.",
      samples: [
        { labels: { state: "running" }, value: queue.running },
        { labels: { state: "queued" }, value: queue.size - queue.running },
      ],
    },
    {
      name: "belvedere_transaction_restarts_total",
      type: "counter",
      help: "Attempts that lost a conflict or were aborted.",
      samples: [{ labels: {}, value: restarts }],
    },
    {
      name: "belvedere_transaction_recoveries_total",
      type: "counter",
      help: "Locks that this node removed because their coordinator was slow or down.",
      samples: [{ labels: {}, value: blockers.recovered }],
    },
    {
      name: "belvedere_transaction_latency_seconds",
      type: "summary",
      help: "Latency of transactions, including waits and restarts.",
      samples: summary({}, [latency], 1e6),
    },
  ]
}
