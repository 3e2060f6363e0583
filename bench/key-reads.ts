// Measures a read of one group of an aggregate view by its key, in both forms, on simulated clusters at replication factor
// 3 and QUORUM. Coordinators and keys take turns, and nothing is written meanwhile.
//
//   npm run bench -- key-reads [--nodes 3,48] [--forms entries,totals] [--rows 5000] [--groups 20] [--reads 500]
//     [--tokens 16]
//
// Messages and bytes are those between nodes, without heartbeats and other control messages. Rows are the stored rows
// examined. CPU time includes the simulator's. What the idle cluster uses in the same simulated time is subtracted.
import { strictEqual } from "node:assert"
import { parseArgs } from "node:util"
import { ViewSession } from "../cluster-tests/simulated/view-session.ts"
import { CONSISTENCY } from "../cql/errors.ts"
import { LANE } from "../runtime/network.ts"
import type { SimulatedCluster } from "../simulation/cluster/cluster.ts"
import { formClause } from "./replicated/shop.ts"
import { type Row, printTable } from "./report.ts"
import { times } from "./view-costs/workload.ts"

const OPTIONS = {
  nodes: { type: "string", default: "3,48" },
  forms: { type: "string", default: "entries,totals" },
  rows: { type: "string", default: "5000" },
  groups: { type: "string", default: "20" },
  reads: { type: "string", default: "500" },
  tokens: { type: "string", default: "16" },
} as const
const COSTS = ["messages", "bytes", "rows", "cpu us"] as const
const SETTLE_MS = 3000

type Totals = Record<(typeof COSTS)[number], number>

export async function benchKeyReads(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const [groups, reads] = [Number(values.groups), Number(values.reads)]
  const groupRows = Math.ceil(Number(values.rows) / groups)
  const table: Row[] = []
  for (const nodes of values.nodes.split(",").map(Number)) {
    const session = await ViewSession.start(0, { nodes, configure: () => ({ tokensPerNode: Number(values.tokens) }) })
    const { cluster } = session
    const totals = meter(cluster)
    for (let row = 0; row < groupRows; row++) {
      const insert = (a: number): string => `INSERT INTO k.t (p, a, b) VALUES (${row * groups + a}, ${a}, 1)`
      await cluster.wait(Promise.all(times(groups, (a) => session.send(insert(a)))))
    }
    const readAll = async (): Promise<void> => {
      for (let read = 0; read < reads; read++) {
        const text = `SELECT n FROM k.v WHERE a = ${read % groups}`
        const [row] = await session.rows(text, { consistency: CONSISTENCY.quorum }, 1 + (read % nodes))
        strictEqual(row?.["n"], groupRows)
      }
    }
    for (const form of values.forms.split(",")) {
      await session.run(
        `CREATE MATERIALIZED VIEW k.v AS SELECT a, count(*) AS n FROM k.t GROUP BY a${formClause(form)}`,
      )
      await session.run("WAIT FOR VIEW k.v")
      await cluster.sleep(SETTLE_MS)
      await readAll()
      const [before, startMs] = [totals(), cluster.simulation.clock.monotonicMs()]
      await readAll()
      const busy = totals()
      await cluster.sleep(cluster.simulation.clock.monotonicMs() - startMs)
      const idle = totals()
      const costs = COSTS.map((name) => [name, (busy[name] - before[name] - (idle[name] - busy[name])) / reads])
      table.push({ form, nodes: String(nodes), ...Object.fromEntries(costs) })
      console.log(JSON.stringify(table.at(-1)))
      await session.run("DROP MATERIALIZED VIEW k.v")
    }
  }
  printTable(table)
}

/** Returns a function that gives the cluster's running totals. */
function meter(cluster: SimulatedCluster): () => Totals {
  const sent = { messages: 0, bytes: 0 }
  for (const { parts } of cluster.running) {
    const send = parts.network.send.bind(parts.network)
    parts.network.send = (to, lane, bytes) => {
      // Control messages come in bursts, so an idle period of the same length would not cancel them out.
      if (lane !== LANE.control) {
        sent.messages++
        sent.bytes += bytes.length
      }
      return send(to, lane, bytes)
    }
  }
  return () => {
    const { user, system } = process.cpuUsage()
    const rows = cluster.running.reduce((sum, { store }) => sum + store.rowsMerged(), 0)
    return { ...sent, rows, "cpu us": user + system }
  }
}
