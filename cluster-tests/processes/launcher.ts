// Starts a local cluster as users do, by running the command in a separate process.
import { type ChildProcess, execFile, spawn } from "node:child_process"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { promisify } from "node:util"
import { FIRST_ADDRESS } from "./cluster.ts"

const ROOT = resolve(import.meta.dirname, "../..")
export const LAUNCHER = join(ROOT, "node/launch.mjs")
/** The options for an empty cluster of two nodes. */
const EMPTY = ["--empty", "--nodes", "2"]

export interface Launched {
  /** The process that was spawned: either npm, or the process that runs the nodes. */
  readonly process: ChildProcess
  /** The nodes' process ids, starting with node1. An id is null if that node could not be started. */
  readonly pids: readonly (number | null)[]
  /** The parsed output of --json. */
  readonly report: object
  readonly exit: Promise<number | string | null>
  /** Returns everything written to standard error so far. */
  errors(): string
}

export function temporaryDirectory(): { readonly path: string; remove(): void } {
  const path = mkdtempSync(join(tmpdir(), "belvedere-"))
  return { path, remove: () => rmSync(path, { recursive: true, force: true }) }
}

/** Resolves when the cluster is ready, and rejects if the command exits before that. */
export async function launch(
  how: "npm start" | "belvedere start",
  data: string,
  firstAddress = FIRST_ADDRESS,
  options: readonly string[] = EMPTY,
  nodeOptions: readonly string[] = [],
): Promise<Launched> {
  const [program, args] =
    how === "npm start" ? ["npm", ["start", "--silent", "--"]] : [process.execPath, [LAUNCHER, "start"]]
  const last = ["--first-address", firstAddress, "--data", data, ...(nodeOptions.length > 0 ? ["--"] : [])]
  const child = spawn(program, [...args, "--json", ...options, ...last, ...nodeOptions], {
    cwd: ROOT,
    stdio: ["ignore", "pipe", "pipe"],
  })
  let errors = ""
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    errors += text
  })
  const exit = new Promise<number | string | null>((done) => child.once("exit", (code, signal) => done(signal ?? code)))
  const ready = await Promise.race([
    new Promise<string>((done) => child.stdout.once("data", (text: Buffer) => done(text.toString()))),
    exit.then((code) => Promise.reject(new Error(`${how} ended (${code}):\n${errors}`))),
  ])
  const report = JSON.parse(ready) as { nodes: { pid: number | null }[] }
  return { process: child, pids: report.nodes.map(({ pid }) => pid), report, exit, errors: () => errors }
}

/** Runs `belvedere` with these arguments, as a user would from a second terminal. */
export async function belvedere(
  ...args: readonly string[]
): Promise<{ readonly code: number; readonly out: string; readonly error: string }> {
  try {
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [LAUNCHER, ...args], { maxBuffer: 1 << 26 })
    return { code: 0, out: stdout, error: stderr }
  } catch (error) {
    const { code, stdout, stderr } = error as { code: number; stdout: string; stderr: string }
    return { code, out: stdout, error: stderr }
  }
}

export function isRunning(pid: number | null): pid is number {
  if (pid === null) return false
  try {
    process.kill(pid, 0)
    return true
  } catch {
    return false
  }
}

/** Waits up to 30 seconds for the processes to exit. Kills any that remain, and resolves with their ids. */
export async function survivors(pids: readonly (number | null)[]): Promise<readonly number[]> {
  const deadlineMs = performance.now() + 30_000
  while (pids.some(isRunning) && performance.now() < deadlineMs) await new Promise((done) => setTimeout(done, 50))
  const left = pids.filter(isRunning)
  for (const pid of left) process.kill(pid, "SIGKILL")
  return left
}
