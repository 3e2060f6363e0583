// Compares a SELECT that regroups 720 hours of one device into days with the plain read of those hours. Linux only.
//
//   npm run bench -- regroup [--devices 1,100] [--readings 4] [--rounds 9] [--profile DIRECTORY]
//
// Three nodes at replication factor 3 hold 1,440 hours of each device, with `--readings` in each. The two prepared
// queries run at QUORUM in alternating rounds, and the ratio is the median of the rounds' ratios of CPU time.
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { type Request, ShopNodes } from "./replicated/shop-nodes.ts"
import { type Row, median, printTable } from "./report.ts"
import { encodeInteger } from "../cql/values/numbers.ts"

const OPTIONS = {
  devices: { type: "string", default: "1,100" },
  readings: { type: "string", default: "4" },
  rounds: { type: "string", default: "9" },
  profile: { type: "string" },
} as const
const HOURS = 720
const HOUR_MS = 3_600_000
const REQUESTS = 100
const WARM_ROUNDS = 3
const FROM = "FROM hours WHERE device = ? AND hour >= ? AND hour < ?"
const PLAIN = `SELECT hour, total ${FROM}`
const REGROUPED = `SELECT date_trunc('day', hour) AS day, sum(total) ${FROM} GROUP BY 1 ORDER BY 1`

export async function benchRegroup(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const directory = mkdtempSync(join(tmpdir(), "belvedere-bench-"))
  const results: Row[] = []
  await ShopNodes.use(join(directory, "nodes"), values.profile ?? null, async (nodes) => {
    await nodes.query("CREATE TABLE readings (device int, at timestamp, value int, PRIMARY KEY (device, at))")
    await nodes.query(`CREATE MATERIALIZED VIEW hours AS
      SELECT device, date_trunc('hour', at) AS hour, sum(value) AS total FROM readings GROUP BY 1, 2`)
    await nodes.pauseScrubs()
    let loaded = 0
    for (const devices of values.devices.split(",").map(Number)) {
      for (; loaded < devices; loaded++) await nodes.write(readingsOf(loaded, Number(values.readings)), 1024)
      await nodes.query("WAIT FOR VIEW hours")
      await nodes.flush()
      await nodes.untilIdle()
      results.push({ "hours in the view": 2 * HOURS * devices, ...(await compare(nodes, Number(values.rounds))) })
    }
  }).finally(() => rmSync(directory, { recursive: true }))
  printTable(results)
}

function* readingsOf(device: number, perHour: number): Generator<Request> {
  const text = "INSERT INTO readings (device, at, value) VALUES (?, ?, ?)"
  for (let at = 0; at < 2 * HOURS * perHour; at++) yield { text, values: [device, timeOf(at / perHour), at % 100] }
}

async function compare(nodes: ShopNodes, rounds: number): Promise<Row> {
  const values = [0, timeOf(HOURS / 2), timeOf(1.5 * HOURS)]
  const cpuMs = async (text: string): Promise<number> => {
    const { cpuUs } = await nodes.usageOf(async () => {
      for (let sent = 0; sent < REQUESTS; sent++) await nodes.send({ text, values }, 1)
    })
    return cpuUs / REQUESTS / 1000
  }
  const pairs: [number, number][] = []
  while (pairs.length < WARM_ROUNDS + rounds) pairs.push([await cpuMs(PLAIN), await cpuMs(REGROUPED)])
  pairs.splice(0, WARM_ROUNDS)
  return {
    "plain ms": median(pairs.map(([plain]) => plain)),
    "regrouped ms": median(pairs.map(([, regrouped]) => regrouped)),
    ratio: median(pairs.map(([plain, regrouped]) => regrouped / plain)),
  }
}

function timeOf(hours: number): Buffer {
  return encodeInteger("bigint", BigInt(Math.floor(hours * HOUR_MS)))
}
