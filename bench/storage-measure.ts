// Measurement helpers for the storage benchmark. A phase runs several times in one process, each measurement is printed
// as it is taken, and the table shows the median. "cpu us" is the CPU time of all threads per row.
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { median } from "./report.ts"

/** The number of reads between yields to the event loop, which imitates requests that arrive from sockets. */
export const READS_PER_YIELD = 128

export interface StorageWork {
  readonly rows: number
  readonly reads: number
  /** The number of inserts that are handed to the operating system together. */
  readonly batch: number
  readonly cacheBytes: number
  readonly smallCacheBytes: number
}

/** One measurement. Printed as JSON; property names are part of the output format. */
export interface Measurement {
  readonly engine: string
  readonly what: string
  /** A rate per second, unless `what` names another unit. */
  readonly value: number
  readonly cpuUs: number | null
}

/** Times the phases of one storage engine and collects the measurements. */
export class Measure {
  readonly measurements: Measurement[] = []
  readonly #engine: string
  readonly #rounds: number
  readonly #isQuiet: boolean

  /**
   * With `isQuiet` this is a warm-up: every phase runs once and nothing is recorded, so that the JIT compiler has
   * finished before the real run.
   */
  constructor(engine: string, rounds: number, isQuiet: boolean) {
    this.#engine = engine
    this.#rounds = isQuiet ? 1 : rounds
    this.#isQuiet = isQuiet
  }

  /**
   * Times one call of `run`, which performs `count` operations, and records the rate and the CPU time per operation.
   */
  async once(what: string, count: number, run: () => void | Promise<void>): Promise<void> {
    const cpu = process.cpuUsage()
    const startedMs = performance.now()
    await run()
    const seconds = (performance.now() - startedMs) / 1000
    const { user, system } = process.cpuUsage(cpu)
    this.#add({ engine: this.#engine, what, value: count / seconds, cpuUs: (user + system) / count })
  }

  /** Repeats `once` for the configured number of rounds. */
  async rounds(what: string, count: number, run: () => void | Promise<void>): Promise<void> {
    for (let round = 0; round < this.#rounds; round++) await this.once(what, count, run)
  }

  /** Records a measurement that is not a rate. */
  value(what: string, value: number): void {
    this.#add({ engine: this.#engine, what, value, cpuUs: null })
  }

  #add(measurement: Measurement): void {
    if (this.#isQuiet) return
    this.measurements.push(measurement)
    console.log(JSON.stringify(measurement))
  }
}

export function summary(
  measurements: readonly Measurement[],
  engines: readonly string[],
): Record<string, string | number | null>[] {
  return [...new Set(measurements.map(({ what }) => what))].map((what) => {
    const row: Record<string, string | number | null> = { what }
    for (const engine of engines) {
      const mine = measurements.filter((each) => each.what === what && each.engine === engine)
      const cpu = mine.flatMap(({ cpuUs }) => (cpuUs === null ? [] : [cpuUs]))
      row[engine] = mine.length === 0 ? null : median(mine.map(({ value }) => value))
      row[`${engine} cpu us`] = cpu.length === 0 ? null : median(cpu)
    }
    return row
  })
}

export function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/** Calls `read` for each index below `reads`, yielding to the event loop at regular intervals. */
export async function runReads(reads: number, read: (index: number) => void | Promise<void>): Promise<void> {
  for (let index = 0; index < reads; index++) {
    const waiting = read(index)
    if (waiting !== undefined) await waiting
    if (index % READS_PER_YIELD === 0) await yieldToEventLoop()
  }
}

export async function inDirectory(run: (directory: string) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "belvedere-bench-"))
  try {
    await run(directory)
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

export function bytesOnDisk(directory: string): number {
  let sum = 0
  for (const entry of readdirSync(directory, { withFileTypes: true, recursive: true }))
    if (entry.isFile()) sum += statSync(join(entry.parentPath, entry.name)).size
  return sum
}
