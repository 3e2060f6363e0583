// Measures `npm start` with its sample data set, until the cluster is ready, and checks the views against the table.
import { deepStrictEqual } from "node:assert"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { createInterface } from "node:readline"
import { Client } from "cassandra-driver"
import { KEYSPACE, readCities } from "../cli/local/atlas.ts"
import { cpuTime, descendants } from "./process-cpu.ts"

/** The beginnings of the lines that end each phase. */
const PHASE_END = /^(Starting|Loaded|Views built|Cluster is ready)/

/** The totals from the launch to the end of a phase. */
export interface SamplePhase {
  readonly phase: string
  readonly seconds: number
  readonly cpuSeconds: number
  readonly mainThreadSeconds: number
  readonly supervisorSeconds: number
}

/** Prints and returns the elapsed time and the CPU time of all processes at the end of each phase. */
export async function startWithSample(launcher: string, address: string): Promise<SamplePhase[]> {
  const phases: SamplePhase[] = []
  const directory = mkdtempSync(join(tmpdir(), "belvedere-bench-"))
  const startedMs = performance.now()
  const args = [launcher, "start", "--data", directory, "--first-address", address]
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] })
  const ended = once(child, "exit")
  try {
    for await (const line of createInterface(child.stdout)) {
      const phase = PHASE_END.exec(line)?.[0]
      if (phase === undefined) continue
      const times = descendants(child.pid as number).map(cpuTime)
      const sum = (kind: "allUs" | "mainUs"): number => seconds(times.reduce((total, time) => total + time[kind], 0))
      const row = {
        phase,
        seconds: seconds(1000 * (performance.now() - startedMs)),
        cpuSeconds: sum("allUs"),
        mainThreadSeconds: sum("mainUs"),
        supervisorSeconds: seconds(times[0]!.allUs),
      }
      console.log(
        `${phase}: ${row.seconds} s; CPU ${row.cpuSeconds} s, of which main threads ${row.mainThreadSeconds} s and the supervisor ${row.supervisorSeconds} s`,
      )
      phases.push(row)
      if (phase !== "Cluster is ready") continue
      await checkRowCounts(address)
      return phases
    }
    throw new Error("the cluster ended before it was ready")
  } finally {
    child.kill("SIGTERM")
    await ended
    rmSync(directory, { recursive: true, force: true })
  }
}

async function checkRowCounts(address: string): Promise<void> {
  const client = new Client({
    contactPoints: [address],
    localDataCenter: "datacenter1",
    keyspace: KEYSPACE,
    socketOptions: { readTimeout: 60_000 },
  })
  const tables = ["cities", "cities_by_country", "cities_by_population"]
  try {
    for (const query of [...tables.map((table) => `SELECT count(*) FROM ${table}`), "SELECT cities FROM countries"]) {
      const rows = (await client.execute(query)).rows.reduce((sum, row) => sum + Number(row.get(0)), 0)
      deepStrictEqual({ query, rows }, { query, rows: readCities().length })
    }
  } finally {
    await client.shutdown()
  }
}

function seconds(micros: number): number {
  return Math.round(micros / 1e4) / 100
}
