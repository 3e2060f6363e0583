// Reads the CPU time, memory use and disk writes of another process from /proc (Linux only).
import { readFileSync, readdirSync } from "node:fs"

export interface CpuTime {
  /** CPU time of the main thread, which executes requests. */
  readonly mainUs: number
  /** CPU time of all threads, including those that have exited. */
  readonly allUs: number
}

/** /proc counts CPU time in clock ticks of 10 ms, so a measurement must last seconds to be accurate. */
const US_PER_TICK = 10_000

const exitedUsByProcess = new Map<number, number>()

export function cpuTime(pid: number): CpuTime {
  return {
    mainUs: ticks(`/proc/${pid}/task/${pid}/stat`) * US_PER_TICK,
    allUs: ticks(`/proc/${pid}/stat`) * US_PER_TICK,
  }
}

/** Returns the CPU time of all threads, precisely enough for a single request. */
export function scheduledUs(pid: number): number {
  const { allUs } = cpuTime(pid)
  let liveUs = 0
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    try {
      liveUs += Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8")) / 1000
    } catch {
      // The thread exited after the list was read.
    }
  }
  // Only the count of ticks includes exited threads. It is rounded down, so the largest difference is the best estimate.
  const exitedUs = Math.max(exitedUsByProcess.get(pid) ?? 0, allUs - liveUs)
  exitedUsByProcess.set(pid, exitedUs)
  return liveUs + exitedUs
}

/**
 * Whether any thread is running or waiting for a core. On a busy machine, low CPU time does not prove that a process is
 * idle.
 */
export function isRunnable(pid: number): boolean {
  try {
    return readdirSync(`/proc/${pid}/task`).some((thread) => fields(`/proc/${pid}/task/${thread}/stat`)[0] === "R")
  } catch {
    // A thread exited while the list was being read.
    return true
  }
}

/** Returns the time for which the compiler threads of a Java process have run or waited for a core. */
export function compilerBusyUs(pid: number): number {
  let busyUs = 0
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const read = (name: string): string => readFileSync(`/proc/${pid}/task/${thread}/${name}`, "utf8")
    try {
      if (!read("comm").includes("Compiler")) continue
      const [runNs, waitNs] = read("schedstat").split(" ")
      busyUs += (Number(runNs) + Number(waitNs)) / 1000
    } catch {
      // The thread exited after the list was read.
    }
  }
  return busyUs
}

export function residentMiB(pid: number): number {
  return Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? 0) / 1024
}

/** Returns the bytes that the process has caused to be written to disk, less cancelled writes. */
export function writtenBytes(pid: number): number {
  const io = readFileSync(`/proc/${pid}/io`, "utf8")
  const of = (name: string): number => Number(new RegExp(`^${name}: (\\d+)`, "m").exec(io)?.[1] ?? 0)
  return of("write_bytes") - of("cancelled_write_bytes")
}

/** Proportional set size in KiB. */
export function proportionalKiB(pid: number): number {
  return Number(/^Pss:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, "utf8"))?.[1] ?? 0)
}

/** Returns the ids of the process `root` and all its descendants. */
export function descendants(root: number): number[] {
  const parents = new Map<number, number>()
  for (const name of readdirSync("/proc").filter((entry) => /^\d+$/.test(entry))) {
    try {
      parents.set(Number(name), Number(fields(`/proc/${name}/stat`)[1]))
    } catch {
      // The process exited after /proc was listed.
    }
  }
  const found = [root]
  for (const parent of found)
    for (const [pid, of] of parents) if (of === parent && !found.includes(pid)) found.push(pid)
  return found
}

function ticks(path: string): number {
  const stat = fields(path)
  return Number(stat[11]) + Number(stat[12])
}

/** Returns the fields of a `stat` file after the command name, which may itself contain spaces and parentheses. */
function fields(path: string): string[] {
  const stat = readFileSync(path, "utf8")
  return stat.slice(stat.lastIndexOf(")") + 2).split(" ")
}
