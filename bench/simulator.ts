// Measures the simulator in events per second of CPU time, summed over all threads. Also times the basic operations of
// an embedded cluster.
import { createSimulation } from "../runtime/simulated/simulation.ts"
import { startCluster } from "../simulation/embedded/start-cluster.ts"
import { drawScenario } from "../simulation/scenario/draw-scenario.ts"
import { parseScenario } from "../simulation/scenario/parse-scenario.ts"
import { simulate } from "../simulation/scenario/simulate.ts"
import { median, printTable } from "./report.ts"

const WARM_UPS = 3
const ROUNDS = 5
const DRAWN_SEEDS = 8

export async function benchSimulator(): Promise<void> {
  await benchEmbedded()
  const scenario = (text: string) => async () => (await simulate(parseScenario(text), 1)).events
  const runs = {
    "timers alone": timers,
    "five idle nodes": scenario("cluster nodes=5\nwait 10m"),
    "three nodes under load": scenario("load counters sets\nwait 30s\ncheck"),
    "seeds of `simulate`": drawnSeeds,
  }
  const rows = []
  for (const [name, run] of Object.entries(runs)) {
    // The first rounds only warm up the JIT compiler.
    for (let round = 0; round < WARM_UPS; round++) await run()
    const rates: number[] = []
    while (rates.length < ROUNDS) {
      const before = process.cpuUsage()
      const events = await run()
      const { user, system } = process.cpuUsage(before)
      rates.push(events / ((user + system) / 1e6))
    }
    rows.push({ simulator: name, "events/s": median(rates), least: Math.min(...rates), most: Math.max(...rates) })
  }
  printTable(rows)
}

async function drawnSeeds(): Promise<number> {
  let events = 0
  for (let seed = 1; seed <= DRAWN_SEEDS; seed++)
    events += (await simulate(parseScenario(drawScenario(seed)), seed)).events
  return events
}

async function timers(): Promise<number> {
  const { clock, random, scheduler } = createSimulation(1)
  const again = (): void => void clock.after(random.float() * 10, again)
  for (let count = 0; count < 100; count++) again()
  await scheduler.run(15_000)
  return scheduler.eventCount
}

async function benchEmbedded(): Promise<void> {
  const times = new Map<string, number[]>()
  const timed = async <T>(name: string, work: () => Promise<T>): Promise<T> => {
    const begunMs = performance.now()
    const result = await work()
    times.set(name, [...(times.get(name) ?? []), performance.now() - begunMs])
    return result
  }
  const cluster = await timed("start, from the sources", () => startCluster())
  await cluster.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  for (let round = 0; round < 11; round++) {
    await timed("CREATE TABLE", () => cluster.execute("CREATE TABLE ks.t (k int PRIMARY KEY)"))
    await cluster.execute("INSERT INTO ks.t (k) VALUES (1)")
    await timed("reset of one table", () => cluster.reset())
    await timed("advance", () => cluster.advance("1h"))
    await cluster.execute("DROP TABLE ks.t")
  }
  await cluster.stop()
  printTable([...times].map(([name, values]) => ({ "one embedded node": name, ms: median(values) })))
}
