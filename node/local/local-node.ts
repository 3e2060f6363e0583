// One node of a local cluster: its process, and what became of it.
//
//   state      what it means                        what comes next
//   stopped    there is no process                  start(): starting
//   starting   it runs and serves nobody yet        its word that it is ready: running
//   running    it serves clients                    stop(), kill(): stopping (from starting as well)
//   stopping   it was told to end
//
// A node that runs may be paused (SIGSTOP): it does nothing, and its sockets stay open.
//
// When the process ends the node is stopped, whatever it was before. If nobody had told it to end, `onEnd` is called.
// Commands may come at the same time from several sides: who starts a node that is starting waits for the same process, and
// who starts one that is stopping waits until it is gone.
import { type ChildProcess, spawn } from "node:child_process"
import { fileURLToPath } from "node:url"

export type LocalNodeState = "stopped" | "starting" | "running" | "stopping"

/** How a process ended. */
export interface NodeEnd {
  readonly code: number | null
  readonly signal: string | null
  readonly atMs: number
  /** False when it ended by itself, or somebody else killed it. */
  readonly wasAsked: boolean
  /** What it printed last. */
  readonly lastLines: readonly string[]
}

export interface LocalNodeSettings {
  readonly node: number
  readonly address: string
  readonly nativePort: number
  readonly listenPort: number
  readonly adminPort: number
  readonly dataDirectory: string
  /** Words behind `belvedere node`, asked for at each start. */
  readonly words: () => readonly string[]
  readonly onLine: (line: string) => void
  readonly onEnd: (end: NodeEnd) => void
  /** It serves clients from now on. */
  readonly onReady: () => void
  /** It wants to use a reply that holds once (faults/reply-faults.ts): whether it may. */
  readonly onClaim: (id: number) => boolean
}

/** What the process says on its channel. */
export type NodeWord = { readonly ready: true } | { readonly claim: number }
/** What it is answered. */
export interface ClaimAnswer {
  readonly claim: number
  readonly isGranted: boolean
}

const LAUNCHER = fileURLToPath(new URL("../launch.mjs", import.meta.url))
const START_TIMEOUT_MS = 60_000
const STOP_TIMEOUT_MS = 30_000
const LAST_LINES = 12

/** The process that is there now, and the promises of its two moments. */
interface Run {
  readonly process: ChildProcess
  /** Rejects when it ends before. */
  readonly ready: Promise<void>
  readonly gone: Promise<void>
}

export class LocalNode {
  /** node1 is the first address. */
  readonly name: string
  readonly node: number
  readonly address: string
  readonly nativePort: number
  readonly listenPort: number
  readonly adminPort: number
  readonly dataDirectory: string
  /** Of the process before this one; null when there was none. */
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
  /** Null while it is stopped. */
  get process(): ChildProcess | null {
    return this.#run?.process ?? null
  }

  /**
   * Resolves when the node serves clients; rejects with its last lines when it ends instead, and when it is running
   * already. `extraWords` are added to the command line of this start only.
   */
  async start(extraWords: readonly string[] = []): Promise<void> {
    if (this.#state === "stopping") await this.#run?.gone
    if (this.#isRetired) throw new Error("the cluster is being stopped")
    if (this.#state === "running") throw new Error(`${this.name} is running already`)
    if (this.#run !== null && extraWords.length > 0) throw new Error(`${this.name} is starting already: stop it first`)
    this.#run ??= this.#spawn(extraWords)
    const { ready } = this.#run
    let timer: NodeJS.Timeout | undefined
    const late = new Promise<never>((_, reject) => {
      timer = setTimeout(
        () => reject(new Error(`${this.name} is not ready after ${START_TIMEOUT_MS / 1000} s; it goes on starting`)),
        START_TIMEOUT_MS,
      )
    })
    await Promise.race([ready, late]).finally(() => clearTimeout(timer))
  }

  /** SIGTERM: the node drains. Killed when it takes too long. Resolves when the process is gone. */
  async stop(): Promise<void> {
    const run = this.#run
    if (run === null) return
    this.#state = "stopping"
    run.process.kill("SIGTERM")
    // One that is paused hears of it only when it goes on.
    this.resume()
    const timer = setTimeout(() => run.process.kill("SIGKILL"), STOP_TIMEOUT_MS)
    await run.gone
    clearTimeout(timer)
  }

  /** SIGKILL; resolves when the process is gone. */
  async kill(): Promise<void> {
    const run = this.#run
    if (run === null) return
    this.#state = "stopping"
    run.process.kill("SIGKILL")
    await run.gone
  }

  /** SIGSTOP, until `resume`. Throws when there is no process. */
  pause(): void {
    if (this.#run === null) throw new Error(`${this.name} is not running`)
    this.#run.process.kill("SIGSTOP")
    this.#isPaused = true
  }
  resume(): void {
    if (this.#isPaused) this.#run?.process.kill("SIGCONT")
    this.#isPaused = false
  }

  /** From now on nobody starts it, and its end is expected. */
  retire(): void {
    this.#isRetired = true
  }

  #spawn(extraWords: readonly string[]): Run {
    const words = [LAUNCHER, "node", ...this.#settings.words(), ...extraWords]
    const child = spawn(process.execPath, words, { stdio: ["ignore", "pipe", "pipe", "ipc"] })
    this.#state = "starting"
    const lastLines: string[] = []
    const onLine = (line: string): void => {
      lastLines.push(line)
      if (lastLines.length > LAST_LINES) lastLines.shift()
      this.#settings.onLine(line)
    }
    eachLine(child.stdout, onLine)
    eachLine(child.stderr, onLine)
    const gone = new Promise<void>((resolve) => {
      // "close" and not "exit": only then the last lines have been read.
      child.once("close", (code, signal) => {
        this.#ended(code, signal, lastLines)
        resolve()
      })
      child.on("error", (error) => {
        // With a process id this is a signal that was not sent; without one there never was a process.
        if (child.pid !== undefined) return
        this.#ended(null, null, [error.message])
        resolve()
      })
    })
    const ready = new Promise<void>((resolve, reject) => {
      child.on("message", (word: NodeWord) => {
        if ("claim" in word) {
          child.send(
            { claim: word.claim, isGranted: this.#settings.onClaim(word.claim) } satisfies ClaimAnswer,
            () => undefined,
          )
          return
        }
        if (this.#state === "starting") this.#state = "running"
        this.#settings.onReady()
        resolve()
      })
      void gone.then(() =>
        reject(
          new Error(`${this.name} ended before it was ready${this.lastEnd === null ? "" : endText(this.lastEnd)}`),
        ),
      )
    })
    // Nobody may be waiting any more when it ends.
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

/** " (code 1). Its last lines:" and those, indented. */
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
