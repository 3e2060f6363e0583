// Measures what SQL views cost, one at a time, beside Turso's incremental views and PostgreSQL's REFRESH. Every result is
// compared with SQLite's. Linux only.
//
//   npm install --no-save @tursodatabase/database@0.7.2    # 0.8.4 aborts when it builds a join
//   npm run bench -- view-costs [--engines belvedere,postgres,turso] [--nodes 1,3] [--views summary,unpaid]
//     [--rows 20000,200000] [--cluster-rows 2000,20000] [--restart none,summary,category] [--profile DIRECTORY]
//
// --cluster-rows replaces --rows on several nodes. The view "none" stands for the tables alone. All costs but the delay
// are the CPU time of all nodes, until they are idle again:
//
//   build s         creating the view on the loaded tables
//   change us       each of 1,500 changes, in the cheaper of two bursts
//   next read ms    the first read of the whole view after such a burst; "after 150" follows a tenth of the changes
//   read ms         later reads; "table ms" reads the same rows from a table
//   delay ms        the elapsed time from a write until the idle view shows it
//   restart s       a start after a clean stop; "cold read ms" is the first read after it
import { DatabaseSync } from "node:sqlite"
import { parseArgs } from "node:util"
import { median, printTable } from "./report.ts"
import { Dashboard } from "./view-costs/dashboard.ts"
import { Nodes } from "./view-costs/nodes.ts"
import { OrderProcessing } from "./view-costs/order-processing.ts"
import { applyTo, schemaOf, startPostgres, startTurso } from "./view-costs/peers.ts"
import type { Engine, Rows, View, Workload } from "./view-costs/workload.ts"

const OPTIONS = {
  engines: { type: "string", default: "belvedere,postgres,turso" },
  nodes: { type: "string", default: "1,3" },
  views: { type: "string" },
  rows: { type: "string", default: "20000,200000" },
  "cluster-rows": { type: "string", default: "2000,20000" },
  restart: { type: "string", default: "none,summary,category" },
  profile: { type: "string" },
} as const
const BURST = 1500
const COLUMNS = [
  "stages",
  "build s",
  "change us",
  "next read ms",
  "after 150",
  "read ms",
  "table ms",
  "delay ms",
  "restart s",
  "cold read ms",
  "result",
] as const

type Costs = Partial<Record<(typeof COLUMNS)[number], string | number>>

export async function benchViewCosts(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const setups = values.engines
    .split(",")
    .flatMap((engine) =>
      (engine === "belvedere" ? values.nodes : "1")
        .split(",")
        .flatMap((nodes) =>
          values[nodes === "1" ? "rows" : "cluster-rows"].split(",").map((rows) => ({ engine, nodes, rows })),
        ),
    )
  const table: Parameters<typeof printTable>[0][number][] = []
  try {
    for (const setup of setups) {
      for (const workload of [Dashboard, OrderProcessing].map((Kind): Workload => new Kind(Number(setup.rows)))) {
        const names = Object.keys(workload.views).filter((name) => values.views?.split(",").includes(name) ?? true)
        if (names.length === 0) continue
        const engine = startEngine(setup.engine, Number(setup.nodes), values.profile ?? null)
        await new Run(engine, workload, values.restart.split(",")).measure(["none", ...names], (view, costs) => {
          console.log(
            JSON.stringify({ view, ...setup, ...costs }, (_, each) =>
              typeof each === "number" ? Number(each.toPrecision(3)) : each,
            ),
          )
          table.push({ view, ...setup, ...Object.fromEntries(COLUMNS.map((name) => [name, costs[name] ?? null])) })
          if (engine instanceof Nodes && costs.result === "wrong") process.exitCode = 1
        })
      }
    }
  } finally {
    printTable(table)
  }
}

function startEngine(name: string, nodes: number, profile: string | null): Engine {
  if (name === "belvedere") return new Nodes(nodes, profile)
  if (name === "postgres") return startPostgres()
  if (name === "turso") return startTurso()
  throw new Error(`unknown engine ${name}: choose among ${OPTIONS.engines.default}`)
}

/** One workload on one engine, which it stops at the end. */
class Run {
  readonly #engine: Engine
  readonly #workload: Workload
  readonly #restarted: readonly string[]
  readonly #oracle = new DatabaseSync(":memory:")

  constructor(engine: Engine, workload: Workload, restarted: readonly string[]) {
    this.#engine = engine
    this.#workload = workload
    this.#restarted = restarted
  }

  async measure(names: readonly string[], report: (view: string, costs: Costs) => void): Promise<void> {
    const [engine, workload] = [this.#engine, this.#workload]
    try {
      const rows = workload.initialRows()
      this.#oracle.exec(schemaOf(workload))
      applyTo(this.#oracle, rows)
      await engine.load(workload, rows)
      for (const name of names) {
        const [view, costs]: [View | undefined, Costs] = [workload.views[name], {}]
        if (view === undefined) costs["change us"] = Math.min(await this.#changeUs(BURST), await this.#changeUs(BURST))
        else await this.#measureView(view, costs).catch((error: unknown) => this.#failed(error, costs))
        if (engine instanceof Nodes && this.#restarted.includes(name)) {
          costs["restart s"] = (await engine.restart()) / 1e6
          if (view !== undefined) costs["cold read ms"] = await this.#checkedReadMs(view, costs)
        }
        report(name, costs)
        await engine.dropView()
      }
    } finally {
      this.#oracle.close()
      await engine.stop()
    }
  }

  async #measureView(view: View, costs: Costs): Promise<void> {
    const engine = this.#engine
    costs["build s"] = (await engine.createView(view.query)) / 1e6
    const firstUs = await this.#changeUs(BURST)
    costs["read ms"] = await typicalMs(engine, () => engine.read())
    costs["change us"] = Math.min(firstUs, await this.#changeUs(BURST))
    costs["next read ms"] = await this.#checkedReadMs(view, costs)
    if (!(engine instanceof Nodes)) return
    await this.#changeUs(BURST / 10)
    costs["after 150"] = (await engine.read()).cpuUs / 1000
    costs["delay ms"] = await engine.delayMs(this.#workload, view)
    costs["table ms"] = await engine.withCopy(() => typicalMs(engine, () => engine.read("copied")))
    costs.stages = String(await engine.stages(view.query))
  }

  /** The peers support only some of the views. */
  #failed(error: unknown, costs: Costs): void {
    if (this.#engine instanceof Nodes) throw error
    console.error(String(error).slice(0, 200))
    costs.result = String(error).includes("Parse error") ? "refused" : "failed"
  }

  async #changeUs(count: number): Promise<number> {
    const changes = this.#workload.burst(count)
    applyTo(this.#oracle, changes)
    return (await this.#engine.change(changes)) / changes.length
  }

  async #checkedReadMs({ query }: View, costs: Costs): Promise<number> {
    const { rows, cpuUs } = await this.#engine.read()
    const textOf = (all: Rows): string =>
      all
        .map((row) => row.join("|"))
        .toSorted()
        .join("\n")
    const isRight = textOf(rows) === textOf(this.#oracle.prepare(query).all().map(Object.values))
    costs.result = isRight ? (costs.result ?? "right") : "wrong"
    return cpuUs / 1000
  }
}

/** Reads up to 100 times or for two seconds, and returns the median of the last quarter, when the code is compiled. */
async function typicalMs(engine: Engine, read: Engine["read"]): Promise<number> {
  const costsMs: number[] = []
  while (
    costsMs.length < 3 ||
    (costsMs.length < (engine instanceof Nodes ? 100 : 8) && costsMs.length * median(costsMs) < 2000)
  )
    costsMs.push((await read()).cpuUs / 1000)
  return median(costsMs.slice(Math.floor(0.75 * costsMs.length)))
}
