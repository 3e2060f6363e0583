// Starts and controls the server processes that benchmarks measure.
import { type ChildProcess, execFile, spawn } from "node:child_process"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve as resolvePath } from "node:path"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import { connectTo } from "./cql-connection.ts"
import type { Load } from "./load.ts"

const LAUNCHER = fileURLToPath(new URL("../node/launch.mjs", import.meta.url))
const CANNED = fileURLToPath(new URL("protocol-canned.ts", import.meta.url))

export interface ServerProcess {
  readonly address: string
  readonly port: number
  readonly pid: number
  /** The fields that point a `Load` at this server. */
  readonly target: Pick<Load, "address" | "port" | "pid">
  /** The data directory, or null unless the server is a node that the benchmark started. */
  readonly directory: string | null
  stop(): Promise<void>
}

/**
 * Starts one node and resolves when it is ready. `profile` is a directory for its CPU profile, and `more` holds
 * additional command-line arguments. `kept` is a data directory that outlives the node; if it is null, the node gets a
 * temporary directory that `stop()` removes. `checkout` is the root of another version to run instead of this one.
 */
export async function startNode(
  address: string,
  profile: string | null,
  more: readonly string[] = ["--begin"],
  kept: string | null = null,
  checkout: string | null = null,
): Promise<ServerProcess> {
  const directory = kept ?? mkdtempSync(join(tmpdir(), "belvedere-bench-"))
  const args = [
    ...profiling(profile),
    launcherOf(checkout),
    "node",
    "--data",
    directory,
    "--address",
    address,
    "--admin-address",
    address,
    ...more,
  ]
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit", "ipc"] })
  let lastLines = ""
  child.stdout!.setEncoding("utf8").on("data", (text: string) => {
    lastLines = (lastLines + text).slice(-2000)
  })
  await untilReady(
    child,
    (ready) => child.once("message", ready),
    () => lastLines,
  )
  return serverAt(address, 9042, child.pid as number, directory, () => stop(child, kept === null ? directory : null))
}

/** Returns the launcher of another checkout, or of this one for null. */
export function launcherOf(checkout: string | null): string {
  return checkout === null ? LAUNCHER : resolvePath(checkout, "node/launch.mjs")
}

/** Starts the bare protocol server (protocol-canned.ts) on a free port. */
export async function startBareServer(profile: string | null): Promise<ServerProcess> {
  const child = spawn(process.execPath, [...profiling(profile), CANNED, "--port", "0"], {
    stdio: ["ignore", "pipe", "inherit"],
  })
  let line = ""
  await untilReady(
    child,
    (ready) =>
      child.stdout!.setEncoding("utf8").on("data", (text: string) => {
        line += text
        if (line.includes("\n")) ready()
      }),
    () => line,
  )
  const { port } = JSON.parse(line) as { port: number }
  return serverAt("127.0.0.1", port, child.pid as number, null, () => stop(child, null))
}

/**
 * Describes a server that is already running, given as "ADDRESS:PORT[:PID]". Without a pid, its CPU time and memory
 * cannot be measured.
 */
export function runningServer(text: string): ServerProcess {
  const [address = "", port = "", pid = "0"] = text.split(":")
  return serverAt(address, Number(port), Number(pid), null, () => Promise.resolve())
}

function serverAt(
  address: string,
  port: number,
  pid: number,
  directory: string | null,
  stopIt: () => Promise<void>,
): ServerProcess {
  return { address, port, pid, target: { address, port, ...(pid > 0 ? { pid } : {}) }, directory, stop: stopIt }
}

export async function createBenchKeyspace(server: ServerProcess, schema: readonly string[]): Promise<void> {
  const connection = await connectTo(server.address, server.port)
  for (const statement of schema) await connection.query(statement)
  connection.close()
}

/** Runs `work` while the server is suspended with SIGSTOP. */
export async function whilePaused<T>({ pid }: ServerProcess, work: () => Promise<T>): Promise<T> {
  // Resume the server on Ctrl-C. A stopped process does not handle the signal and would outlive the benchmark.
  const interrupted = (): void => {
    process.kill(pid, "SIGCONT")
    process.kill(process.pid, "SIGINT")
  }
  process.once("SIGINT", interrupted).kill(pid, "SIGSTOP")
  try {
    return await work()
  } finally {
    process.off("SIGINT", interrupted).kill(pid, "SIGCONT")
  }
}

function profiling(directory: string | null): string[] {
  return directory === null ? [] : ["--cpu-prof", "--cpu-prof-dir", directory]
}

function untilReady(child: ChildProcess, onReady: (ready: () => void) => void, lastLines: () => string): Promise<void> {
  return new Promise((resolve, reject) => {
    onReady(resolve)
    child.once("exit", (code) => reject(new Error(`the server ended with code ${code}:\n${lastLines()}`)))
  })
}

async function stop(child: ChildProcess, directory: string | null): Promise<void> {
  if (child.exitCode === null && child.signalCode === null) {
    const ended = new Promise((resolve) => child.once("exit", resolve))
    child.kill("SIGTERM")
    await ended
  }
  if (directory !== null) rmSync(directory, { recursive: true, force: true })
}

export function nodetool(address: string, ...args: string[]): Promise<string> {
  return belvedere("nodetool", "--host", address, ...args)
}

/** Runs the `belvedere` command and returns its output. Rejects if it fails. */
export async function belvedere(...args: string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, [LAUNCHER, ...args])).stdout
}
