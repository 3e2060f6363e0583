// Measures what hourly and daily rollups in filled tables add to the cost of a reading. Linux only.
//
//   npm run bench -- rollups [--forms table,entries] [--devices 10000] [--readings 60] [--hours 4] [--late 0]
//     [--profile DIRECTORY]
//
// Three nodes at replication factor 3 take `--readings` an hour from each device, at QUORUM. `--late` is the percentage
// that belongs to the hour before. The nodes' clocks advance in steps, so buckets open and close, a day ends, and the
// readings expire after three hours. After each hour, a table without views gets the same writes. The first hour is not
// measured.
//
// At the end, writes arrive at a fixed rate. Their p99 is taken before the next full hour, and then until all devices'
// buckets are written.
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { encodeInteger } from "../cql/values/numbers.ts"
import { LatencyHistogram } from "./latencies.ts"
import { type Request, ShopNodes } from "./replicated/shop-nodes.ts"
import { type Row, printTable } from "./report.ts"

const OPTIONS = {
  forms: { type: "string", default: "table,entries" },
  devices: { type: "string", default: "10000" },
  readings: { type: "string", default: "60" },
  hours: { type: "string", default: "4" },
  late: { type: "string", default: "0" },
  profile: { type: "string" },
} as const
const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const TTL_HOURS = 3
const STEPS_PER_HOUR = 6
const STEP_MS = HOUR_MS / STEPS_PER_HOUR
/** The nodes have measured each other's clocks again by then. */
const MEASURED_MS = 3000
const STEADY_PER_SECOND = 2000
const LEAD_MS = 9000

const TABLE = `(device int, ts timestamp, value int, PRIMARY KEY (device, ts))
  WITH default_time_to_live = ${TTL_HOURS * 3600} AND gc_grace_seconds = 3600
  AND compaction = {'class': 'TimeWindowCompactionStrategy', 'compaction_window_unit': 'HOURS', 'compaction_window_size': 1}`

interface Workload {
  readonly devices: number
  readonly perHour: number
  readonly hours: number
  readonly latePercent: number
}

export async function benchRollups(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const workload = {
    devices: Number(values.devices),
    perHour: Number(values.readings),
    hours: Number(values.hours),
    latePercent: Number(values.late),
  }
  const results: Row[] = []
  for (const form of values.forms.split(",")) {
    const directory = mkdtempSync(join(tmpdir(), "belvedere-bench-"))
    const work = async (nodes: ShopNodes): Promise<void> => {
      results.push({ form, ...(await new Run(nodes, form, workload).measure()) })
      console.log(JSON.stringify(results.at(-1)))
    }
    await ShopNodes.use(join(directory, "nodes"), values.profile ?? null, work).finally(() =>
      rmSync(directory, { recursive: true }),
    )
  }
  printTable(results)
}

class Run {
  readonly #nodes: ShopNodes
  readonly #form: string
  readonly #workload: Workload
  /** The start of the current hour. The day ends after the third hour. */
  #hourMs = Math.ceil(Date.now() / DAY_MS) * DAY_MS + 21 * HOUR_MS
  #written = 0

  constructor(nodes: ShopNodes, form: string, workload: Workload) {
    this.#nodes = nodes
    this.#form = form
    this.#workload = workload
  }

  async measure(): Promise<Row> {
    const { devices, perHour, hours } = this.#workload
    const nodes = this.#nodes
    await nodes.advanceTo(this.#hourMs)
    await sleep(MEASURED_MS)
    for (const name of ["plain", "readings"]) await nodes.query(`CREATE TABLE ${name} ${TABLE}`)
    for (const text of rollups(this.#form)) await nodes.query(text)
    const cpuUs = { plain: 0, readings: 0 }
    for (let hour = 0; hour < hours; hour++, this.#hourMs += HOUR_MS)
      for (const table of ["readings", "plain"] as const) {
        const usage = await nodes.usageOf(() => this.#writeHour(table))
        if (hour > 0) cpuUs[table] += usage.cpuUs / (devices * perHour * (hours - 1))
      }
    const bytesOf = async (filter: string): Promise<number> =>
      (await nodes.metric(`cassandra_table_live_disk_space_bytes.*${filter}`)) / (devices * perHour * hours)
    const [allBytes, plainBytes] = [await bytesOf('keyspace="bench'), await bytesOf('table="plain')]
    const latencies = await this.#whileBucketsOpen()
    await this.#check()
    return {
      "plain us": cpuUs.plain,
      "rollups us": cpuUs.readings,
      ratio: cpuUs.readings / cpuUs.plain,
      "plain bytes": plainBytes,
      "rollups bytes": allBytes - plainBytes,
      ...latencies,
    }
  }

  /** Resolves with the nodes' CPU time when they have become idle. */
  async #writeHour(table: string): Promise<number> {
    const nodes = this.#nodes
    const count = (this.#workload.devices * this.#workload.perHour) / STEPS_PER_HOUR
    for (let step = 0; step < STEPS_PER_HOUR; step++) {
      const stepMs = this.#hourMs + step * STEP_MS
      await nodes.advanceTo(stepMs)
      if (step === 0 && table === "readings") await sleep(MEASURED_MS).then(() => this.#wait())
      await nodes.write(this.#readings(table, stepMs, count), 1024)
    }
    // The clocks skip the wait that precedes a closing.
    await this.#wait()
    await nodes.flush()
    return nodes.untilIdle()
  }

  async #whileBucketsOpen(): Promise<Row> {
    const [before, during] = [new LatencyHistogram(), new LatencyHistogram()]
    await this.#nodes.advanceTo(this.#hourMs - LEAD_MS)
    const [startMs, requests] = [performance.now(), this.#readings("readings", this.#hourMs, Infinity)]
    const sent: Promise<void>[] = []
    let filledMs = Infinity
    const filled = sleep(LEAD_MS + 500)
      .then(() => this.#wait())
      .finally(() => (filledMs = performance.now()))
    for (; filledMs === Infinity; await sleep(1))
      // Latency counts from when a write was due.
      for (let dueMs; (dueMs = startMs + (1000 * sent.length) / STEADY_PER_SECOND) <= performance.now();) {
        const [due, latencies] = [dueMs, dueMs < startMs + LEAD_MS ? before : during]
        const response = this.#nodes.send(requests.next().value as Request, 1 + (sent.length % 3))
        sent.push(response.then(() => latencies.add(performance.now() - due)))
      }
    await Promise.all([filled, Promise.all(sent)])
    const filledSeconds = (filledMs - startMs - LEAD_MS) / 1000
    return { "p99 before ms": before.quantile(0.99), "p99 ms": during.quantile(0.99), "filled s": filledSeconds }
  }

  *#readings(table: string, fromMs: number, count: number): Generator<Request> {
    const { devices, perHour, latePercent } = this.#workload
    const text = `INSERT INTO ${table} (device, ts, value) VALUES (?, ?, ?)`
    for (let at = 0; at < count; at++, this.#written++) {
      const isLate = (Math.imul(this.#written, 0x9e3779b1) >>> 0) / 2 ** 32 < latePercent / 100
      const timeMs = fromMs + (Math.floor(at / devices) * HOUR_MS) / perHour - (isLate ? HOUR_MS - 1 : 0)
      yield { text, values: [at % devices, encodeInteger("bigint", BigInt(Math.floor(timeMs))), this.#written % 1000] }
    }
  }

  async #wait(): Promise<void> {
    await this.#nodes.query("WAIT FOR VIEW open_days USING TIMEOUT 30m")
  }

  async #check(): Promise<void> {
    const [status] = await this.#nodes.query(
      "SELECT aggregation FROM system_views.view_status WHERE keyspace_name = 'bench' AND view_name = 'open_hours'",
    )
    const hours = await this.#nodes.query("SELECT hour FROM hours WHERE device = 1")
    const behind = await this.#nodes.metric("belvedere_view_listed_behind_seconds")
    if (status?.[0] !== this.#form || hours.length < this.#workload.hours || behind > 0)
      throw new Error(`${String(status?.[0])} has filled ${hours.length} hours of a device, and lists ${behind} s`)
  }
}

function rollups(form: string): string[] {
  const level = (name: string, unit: string, query: string, until: string): string[] => [
    `CREATE TABLE ${name} (device int, ${unit} timestamp, n bigint, total bigint, peak int, PRIMARY KEY (device, ${unit}))
       WITH default_time_to_live = 31536000`,
    `CREATE MATERIALIZED VIEW open_${name} AS SELECT device, ${query} GROUP BY 1, 2
       WITH fills = {'table': '${name}', 'until': '${until}'} ${form === "entries" ? "AND aggregation = 'entries'" : ""}`,
  ]
  const hourly = "date_trunc('hour', ts) AS hour, count(*) AS n, sum(value) AS total, max(value) AS peak FROM readings"
  const daily =
    "date_trunc('day', hour) AS day, sum(n)::bigint AS n, sum(total)::bigint AS total, max(peak) AS peak FROM hours"
  return [...level("hours", "hour", hourly, "2h"), ...level("days", "day", daily, "26h")]
}
