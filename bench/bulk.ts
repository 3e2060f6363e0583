// Measures work that passes over every row of a table, at replication factor 3, beside PostgreSQL. Linux only.
//
//   npm run bench -- bulk [--rows 1000000] [--nodes 3] [--shape sales|series|collection] [--steps count,view,...]
//     [--engines belvedere,postgres] [--checkout DIRECTORY] [--profile DIRECTORY]
//
// A cost is the CPU time of all nodes together, divided by --rows. Every step compares its answer with a model.
// --checkout runs the nodes of another version. PostgreSQL has one copy of the rows, and is skipped if not installed.
//
// The table is loaded and flushed, and then 5 % of changes are flushed too. The queries also find 1 % in the memtables.
// Queries and repairs show the cheaper of two runs. A build includes its first read, a flush, and the compactions that
// follow, with the view scrub paused.
//
//   count-one            count(*) at ONE
//   count, sum, filter   count(*), aggregates over a fifth of the rows, and a filter that few rows pass, at QUORUM
//   totals, top10        builds of a count by status and of the ten best customers, as totals
//   entries              a build of the count by status, with entries
//   view, index          builds of a view keyed by customer, and of an index of that column
//   repair               a full repair that finds no difference, of every range once
//   reads                the p99 of 500 reads by key a second at QUORUM, without and with builds of that view
import { spawnSync } from "node:child_process"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { BulkRun } from "./bulk/bulk-run.ts"
import { postgresCpuUs } from "./bulk/postgres.ts"
import { Sales } from "./bulk/sales.ts"
import { SHAPES } from "./bulk/shapes.ts"
import { STEPS } from "./bulk/steps.ts"
import { chosen } from "./chosen-names.ts"
import { ShopNodes } from "./replicated/shop-nodes.ts"
import { type Row, printTable } from "./report.ts"

const OPTIONS = {
  rows: { type: "string", default: "1000000" },
  nodes: { type: "string", default: "3" },
  shape: { type: "string", default: "sales" },
  steps: { type: "string", default: STEPS.join() },
  engines: { type: "string", default: "belvedere,postgres" },
  checkout: { type: "string" },
  profile: { type: "string" },
} as const

export async function benchBulk(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const [rows, count] = [integerOf("rows", values.rows, 1000), integerOf("nodes", values.nodes, 3)]
  const shape = SHAPES.get(values.shape)
  if (shape === undefined) throw new Error(`unknown ${values.shape}: choose among ${[...SHAPES.keys()]}`)
  const steps = chosen(values.steps, STEPS)
  const engines = chosen(values.engines, ["belvedere", "postgres"])
  const hasPostgres = engines.includes("postgres") && spawnSync("pg_config").status === 0
  const theirUs = hasPostgres ? postgresCpuUs(shape, rows, steps) : new Map<string, number>()
  const costs = new Map<string, Row>(
    steps
      .filter((step) => step !== "reads")
      .map((step) => [
        step,
        {
          step,
          "CPU us a row": null,
          PostgreSQL: (theirUs.get(step) ?? Number.NaN) / rows,
          seconds: null,
          "node MiB": null,
        },
      ]),
  )
  const latencies: Row[] = []
  const work = async (nodes: ShopNodes): Promise<void> => {
    const run = new BulkRun(nodes, new Sales(shape, rows))
    await run.load()
    for (const step of steps)
      if (step === "reads") {
        latencies.push(...(await run.readLatencies()))
        console.log(JSON.stringify(latencies))
      } else {
        const { cpuUs, seconds } = await run.measure(step)
        costs.set(step, { ...costs.get(step), "CPU us a row": cpuUs / rows, seconds, "node MiB": nodes.largestMiB })
        console.log(JSON.stringify(costs.get(step)))
      }
  }
  const directory = mkdtempSync(join(tmpdir(), "belvedere-bench-"))
  try {
    const layout = { count, checkout: values.checkout ?? null }
    if (engines.includes("belvedere"))
      await ShopNodes.use(join(directory, "nodes"), values.profile ?? null, work, layout)
  } finally {
    rmSync(directory, { recursive: true })
    for (const table of [[...costs.values()], latencies]) if (table.length > 0) printTable(table)
  }
}

function integerOf(option: string, text: string, least: number): number {
  const value = Number(text)
  if (!Number.isInteger(value) || value < least) throw new Error(`--${option} must be an integer of at least ${least}`)
  return value
}
