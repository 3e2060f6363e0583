// Runs `belvedere shell` as a user does: with pipes, or on a pseudo-terminal.
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process"
import { once } from "node:events"
import { resolve } from "node:path"
import { stripVTControlCharacters } from "node:util"
import { type Output, PYTHON } from "./python.ts"

const SHELL = [resolve(import.meta.dirname, "../../node/launch.mjs"), "shell"]
const ON_TERMINAL = "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))"

/** `variables` must set HOME, so that the settings of the user who runs the tests have no effect. */
export function spawnShell(args: readonly string[], variables: NodeJS.ProcessEnv): ChildProcessWithoutNullStreams {
  // A detached process has no controlling terminal on which it could ask for a password.
  return spawn(process.execPath, [...SHELL, ...args], {
    env: { ...process.env, TZ: "UTC", ...variables },
    detached: true,
  })
}

export async function outputOf(child: ChildProcessWithoutNullStreams, input: string | Buffer = ""): Promise<Output> {
  let [stdout, stderr] = ["", ""]
  child.stdout.setEncoding("utf8").on("data", (text: string) => (stdout += text))
  child.stderr.setEncoding("utf8").on("data", (text: string) => (stderr += text))
  child.stdin.on("error", () => undefined).end(input)
  const [code] = await once(child, "close")
  return { code, stdout, stderr }
}

export class TerminalShell {
  /** Everything that the shell has shown, without control sequences. */
  screen = ""
  readonly exitCode: Promise<number>
  readonly #child: ChildProcessWithoutNullStreams

  constructor(args: readonly string[], variables: NodeJS.ProcessEnv) {
    this.#child = spawn(PYTHON, ["-c", ON_TERMINAL, process.execPath, ...SHELL, ...args], {
      env: { ...process.env, TERM: "xterm", ...variables },
    })
    let raw = ""
    this.#child.stdout.setEncoding("utf8").on("data", (text: string) => {
      this.screen = stripVTControlCharacters((raw += text)).replaceAll("\r", "")
    })
    this.exitCode = once(this.#child, "close").then(([code]) => code)
  }

  /** Types `keys`, waits until the output that follows them matches `expected`, and returns that output. */
  async type(keys: string, expected: RegExp): Promise<string> {
    const from = keys === "" ? 0 : this.screen.length
    this.#child.stdin.write(keys)
    const signal = AbortSignal.timeout(60_000)
    while (!expected.test(this.screen.slice(from)))
      await once(this.#child.stdout, "data", { signal }).catch(() => {
        throw new Error(`expected ${expected}, but the screen shows:\n${this.screen}`)
      })
    return this.screen.slice(from)
  }

  stop(): void {
    this.#child.kill()
  }
}
