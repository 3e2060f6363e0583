// One node of a local cluster: its child process and that process's lifecycle.
//
//     state      meaning                              next state
//     stopped    there is no process                  start(): starting
//     starting   the process serves no clients yet    its "ready" message: running
//     running    the process serves clients           stop(), kill(): stopping (also from starting)
//     stopping   the process was signalled to exit
//
// A running node can be paused with SIGSTOP. It then does nothing, but its sockets stay open. Windows has no
// such signal, and its SIGTERM kills at once, so there a node is asked to drain through its IPC channel.
//
// When the process exits, the node becomes stopped from any state. If the exit was not requested, `onEnd` is called.
// Commands may arrive concurrently: start() on a starting node waits for the same process, and start() on a stopping
// node first waits for the old process to exit.
import { type ChildProcess, spawn } from "node:child_process"
import { fileURLToPath } from "node:url"
import { IS_WINDOWS } from "../../runtime/real/windows-files.ts"
import type { FileFault } from "../faults/fault-parser.ts"
import { type NodeRequests, type NodeResponse, requestOf } from "./node-requests.ts"
import { NO_PROGRESS_TIMEOUT_MS, Starts, type WorkReport } from "./start-progress.ts"

export type LocalNodeState = "stopped" | "starting" | "running" | "stopping"

/** How a process ended. */
export interface NodeEnd {
  readonly code: number | null
  readonly signal: string | null
  readonly atMs: number
  /** False if the process exited by itself or was killed from outside. */
  readonly wasAsked: boolean
  /** The last lines of the process's output. */
  readonly lastLines: readonly string[]
}

export interface LocalNodeSettings {
  readonly node: number
  readonly address: string
  readonly nativePort: number
  readonly listenPort: number
  readonly adminPort: number
  readonly dataDirectory: string
  /** The data centre that the node is expected to have. */
  readonly dataCenter: string
  /** Returns the arguments that follow `belvedere node`. Called at each start. */
  readonly args: () => readonly string[]
  readonly onLine: (line: string) => void
  readonly onSpawn?: (child: ChildProcess) => void
  readonly onEnd: (end: NodeEnd) => void
  /** Called when the node starts serving clients. */
  readonly onReady: () => void
  /** Called when the node wants to apply a one-time reply rule (faults/reply-faults.ts). Returns whether it may. */
  readonly onClaim: (id: number) => boolean
}

/** A message from the node process on its IPC channel. Serialized as JSON. */
export type NodeIpcMessage =
  | { readonly ready: true; readonly dataCenter?: string }
  | { readonly claim: number }
  | NodeResponse
  | WorkReport
/** The parent's response to a `claim` message. Serialized as JSON. */
export interface ClaimResponse {
  readonly claim: number
  readonly isGranted: boolean
}

/** The parent's request to drain and exit. Serialized as JSON. */
export interface StopRequest {
  readonly stop: true
}

const LAUNCHER = fileURLToPath(new URL("../launch.mjs", import.meta.url))
const STARTS = new Starts()
const STOP_TIMEOUT_MS = 30_000
const LAST_LINES = 12

/** The current child process, with promises for its readiness and its exit. */
interface Run {
  readonly process: ChildProcess
  /** Rejects if the process exits before it is ready. */
  readonly ready: Promise<void>
  readonly gone: Promise<void>
}

export class LocalNode {
  /** "node1" for the node with the first address, and so on. */
  readonly name: string
  readonly node: number
  readonly address: string
  readonly nativePort: number
  readonly listenPort: number
  readonly adminPort: number
  readonly dataDirectory: string
  /** The node reports it when it is ready, because its own options or its data may name another one than expected. */
  dataCenter: string
  /** How the previous process ended, or null if there was none. */
  lastEnd: NodeEnd | null = null
  readonly #settings: LocalNodeSettings
  #state: LocalNodeState = "stopped"
  #run: Run | null = null
  #isRetired = false
  #isPaused = false

  constructor(settings: LocalNodeSettings) {
    this.#settings = settings
    this.name = `node${settings.node}`
    this.node = settings.node
    this.address = settings.address
    this.nativePort = settings.nativePort
    this.listenPort = settings.listenPort
    this.adminPort = settings.adminPort
    this.dataDirectory = settings.dataDirectory
    this.dataCenter = settings.dataCenter
  }

  get state(): LocalNodeState {
    return this.#state
  }
  get isPaused(): boolean {
    return this.#isPaused
  }
  get takesFaults(): boolean {
    return this.#state === "starting" || this.#state === "running"
  }
  /** The child process, or null while the node is stopped. */
  get process(): ChildProcess | null {
    return this.#run?.process ?? null
  }

  /**
   * Resolves when the node serves clients. Rejects if the node is already running, if startup makes no progress
   * (start-progress.ts), or if the process exits first; in the last case the error includes its last output lines.
   * `extraArgs` are added to the command line of this start only.
   */
  async start(extraArgs: readonly string[] = []): Promise<void> {
    if (this.#state === "stopping") await this.#run?.gone
    if (this.#isRetired) throw new Error("the cluster is being stopped")
    if (this.#state === "running") throw new Error(`${this.name} is already running`)
    if (this.#run !== null && extraArgs.length > 0) throw new Error(`${this.name} is already starting: stop it first`)
    this.#run ??= this.#spawn(extraArgs)
    if (!(await STARTS.waitFor(this.#run.process, this.#run.ready)))
      throw new Error(
        `${this.name} is not ready, and has made no progress for ${NO_PROGRESS_TIMEOUT_MS / 1000} s; it is still starting`,
      )
  }

  /** Sends SIGTERM, which drains the node, and SIGKILL if that takes too long. Resolves when the process has exited. */
  async stop(): Promise<void> {
    const run = this.#run
    if (run === null) return
    // A node handles stop requests only once it is running.
    if (!IS_WINDOWS || this.#state === "starting") run.process.kill("SIGTERM")
    else run.process.send({ stop: true } satisfies StopRequest, () => undefined)
    this.#state = "stopping"
    // A paused process handles the signal only after it is resumed.
    this.resume()
    const timer = setTimeout(() => run.process.kill("SIGKILL"), STOP_TIMEOUT_MS)
    await run.gone
    clearTimeout(timer)
  }

  /** Sends SIGKILL and resolves when the process has exited. */
  async kill(): Promise<void> {
    const run = this.#run
    if (run === null) return
    this.#state = "stopping"
    run.process.kill("SIGKILL")
    await run.gone
  }

  /** Suspends the process with SIGSTOP until `resume` is called. Throws if there is no process. */
  pause(): void {
    if (this.#run === null) throw new Error(`${this.name} is not running`)
    if (IS_WINDOWS) throw new Error("Windows cannot pause a process: stop the node, or partition it from the others")
    this.#run.process.kill("SIGSTOP")
    this.#isPaused = true
  }
  resume(): void {
    if (this.#isPaused) this.#run?.process.kill("SIGCONT")
    this.#isPaused = false
  }

  damageFile(fault: FileFault): Promise<string> {
    return this.request("damageFile", fault)
  }

  async request<Method extends keyof NodeRequests>(
    method: Method,
    argument?: Parameters<NodeRequests[Method]>[0],
  ): Promise<Awaited<ReturnType<NodeRequests[Method]>>> {
    if (this.#run === null || this.#state !== "running") throw new Error(`${this.name} is not running`)
    return requestOf(this.name, this.#run.process, method, argument)
  }

  /** Prevents further starts, and makes the process's exit count as requested. */
  retire(): void {
    this.#isRetired = true
  }

  #spawn(extraArgs: readonly string[]): Run {
    const args = [LAUNCHER, "node", ...this.#settings.args(), ...extraArgs]
    const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe", "ipc"] })
    this.#state = "starting"
    this.#settings.onSpawn?.(child)
    const lastLines: string[] = []
    const onLine = (line: string): void => {
      lastLines.push(line)
      if (lastLines.length > LAST_LINES) lastLines.shift()
      this.#settings.onLine(line)
    }
    eachLine(child.stdout, onLine)
    eachLine(child.stderr, onLine)
    const gone = new Promise<void>((resolve) => {
      // Wait for "close" rather than "exit", because only then has all output been read.
      child.once("close", (code, signal) => {
        this.#ended(code, signal, lastLines)
        resolve()
      })
      child.on("error", (error) => {
        // If there is a process id, the error is about a signal that could not be sent. Otherwise the spawn itself
        // failed.
        if (child.pid !== undefined) return
        this.#ended(null, null, [error.message])
        resolve()
      })
    })
    const ready = new Promise<void>((resolve, reject) => {
      child.on("message", (message: NodeIpcMessage) => {
        if ("requestId" in message || "work" in message) return
        if ("claim" in message) {
          child.send(
            { claim: message.claim, isGranted: this.#settings.onClaim(message.claim) } satisfies ClaimResponse,
            () => undefined,
          )
          return
        }
        if (this.#state === "starting") this.#state = "running"
        this.dataCenter = message.dataCenter ?? this.dataCenter
        this.#settings.onReady()
        resolve()
      })
      void gone.then(() =>
        reject(
          new Error(`${this.name} exited before it was ready${this.lastEnd === null ? "" : endText(this.lastEnd)}`),
        ),
      )
    })
    // Avoid an unhandled rejection if the process exits after start() has given up.
    ready.catch(() => undefined)
    return { process: child, ready, gone }
  }

  #ended(code: number | null, signal: string | null, lastLines: readonly string[]): void {
    if (this.#run === null) return
    const end: NodeEnd = {
      code,
      signal,
      atMs: Date.now(),
      wasAsked: this.#state === "stopping" || this.#isRetired,
      lastLines,
    }
    this.lastEnd = end
    this.#run = null
    this.#isPaused = false
    this.#state = "stopped"
    if (!end.wasAsked) this.#settings.onEnd(end)
  }
}

/** Formats the end of an error message: " (code 1). Its last lines:" followed by those lines, indented. */
export function endText({ code, signal, lastLines }: NodeEnd): string {
  const how = signal === null ? (code === null ? "" : ` (code ${code})`) : ` (${signal})`
  return lastLines.length === 0
    ? `${how}, and printed nothing`
    : `${how}. Its last lines:\n${lastLines.map((line) => `    ${line}`).join("\n")}`
}

function eachLine(stream: NodeJS.ReadableStream | null, fn: (line: string) => void): void {
  let rest = ""
  stream?.setEncoding("utf8")
  stream?.on("data", (text: string) => {
    const lines = (rest + text).split("\n")
    rest = lines.pop() as string
    for (const line of lines) fn(line)
  })
  stream?.on("end", () => {
    if (rest !== "") fn(rest)
  })
}
