// Measures aggregate views over a large table on three nodes, at replication factor 3 and QUORUM, beside PostgreSQL.
// Linux only.
//
//   .ci/postgresql npm run bench -- replicated [--rows 1000000,5000000] [--views none,status,top10,summary,category]
//     [--entries status,top10] [--engines belvedere,postgres] [--steps burst,steady,missed,crash,join]
//     [--changes 15000] [--profile DIRECTORY]
//
// --views are measured with totals, and --entries with entries.
// Each starts from a copy of the same loaded cluster, with the view scrub paused. The view "none" stands
// for the tables alone. A cost is the CPU time of all nodes until they are idle again, and the stored rows that they
// examined. Every step ends by comparing the view with a model.
//
//   build    CREATE, a flush and the first read; PostgreSQL runs REFRESH on its one copy
//   burst    each of --changes changes with 256 in flight, after as many to warm up
//   steady   each change at 1,000 a second; then the elapsed time of reads during such changes
//   missed   a node that was stopped cleanly for --changes changes: the first read through it, and all from its start
//   crash    the same for a node that was killed, and has missed nothing
//   join     adding a fourth node, and the next read
import { cpSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { chosen } from "./chosen-names.ts"
import { postgresRefreshSeconds } from "./replicated/postgres.ts"
import { ShopNodes } from "./replicated/shop-nodes.ts"
import { Shop, VIEWS, definitionOf } from "./replicated/shop.ts"
import { type Stats, STEPS, ViewRun } from "./replicated/view-run.ts"
import { printTable } from "./report.ts"

const OPTIONS = {
  rows: { type: "string", default: "1000000" },
  views: { type: "string", default: "none,status,top10" },
  entries: { type: "string", default: "status" },
  engines: { type: "string", default: "belvedere,postgres" },
  steps: { type: "string", default: STEPS.join() },
  changes: { type: "string", default: "15000" },
  profile: { type: "string" },
} as const

export async function benchReplicated(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const views = chosen(values.views, ["none", ...Object.keys(VIEWS)])
  const withEntries = chosen(values.entries, Object.keys(VIEWS))
  const engines = chosen(values.engines, ["belvedere", "postgres"])
  const steps = chosen(values.steps, STEPS)
  for (const rows of values.rows.split(",").map(Number)) {
    const columns = new Map<string, Stats>()
    const directory = mkdtempSync(join(tmpdir(), "belvedere-bench-"))
    const [loaded, copy] = [join(directory, "loaded"), join(directory, "copy")]
    const measure = async (view: string, form: string): Promise<void> => {
      rmSync(copy, { recursive: true, force: true })
      cpSync(loaded, copy, { recursive: true })
      await ShopNodes.use(copy, values.profile ?? null, async (nodes) => {
        const run = new ViewRun(nodes, new Shop(rows), VIEWS[view], Number(values.changes))
        columns.set(`${view} ${form}`.trim(), run.stats)
        await run.measure(view === "none" ? null : definitionOf(view, form), steps)
        console.log(JSON.stringify({ rows, view, form, ...run.stats }))
      })
    }
    try {
      if (engines.includes("postgres"))
        for (const [view, seconds] of postgresRefreshSeconds(rows, views))
          columns.set(`${view} postgres`, { "build s": seconds })
      if (!engines.includes("belvedere")) continue
      await ShopNodes.use(loaded, null, (nodes) => nodes.load(new Shop(rows)))
      for (const view of views) await measure(view, view === "none" ? "" : "totals")
      for (const view of withEntries) await measure(view, "entries")
    } finally {
      rmSync(directory, { recursive: true })
      print(rows, columns)
    }
  }
}

function print(rows: number, columns: ReadonlyMap<string, Stats>): void {
  const longestFirst = [...columns.values()].map(Object.keys).sort((a, b) => b.length - a.length)
  printTable(
    [...new Set(longestFirst.flat())].map((measure) => ({
      measure,
      rows,
      ...Object.fromEntries([...columns].map(([name, stats]) => [name, stats[measure] ?? null])),
    })),
  )
}
