// Runs the user's command, without a shell and in a process group of its own, so that its children can be ended too.
import { spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import { constants } from "node:os"
import { setTimeout as sleep } from "node:timers/promises"
import { IS_WINDOWS } from "../../../runtime/real/windows-files.ts"
import type { Watchdog } from "./watchdog.ts"

/** The exit codes that are not the command's own. They are those of timeout(1). */
export const EXIT = { timedOut: 124, chaosFailed: 125, notExecutable: 126, notFound: 127 } as const
/** How long processes may take to exit after a signal, before they are killed. */
const GRACE_MS = 5000
const POLL_MS = 20

export interface CommandOptions {
  readonly command: readonly string[]
  readonly timeoutMs: number | undefined
  /** Sends the command's standard output to standard error. */
  readonly isOutputRedirected: boolean
  /** Aborted with the name of a signal, which is passed on to the command. */
  readonly interrupt: AbortSignal
}

export class CommandStartError extends Error {
  readonly exitCode: number

  constructor(program: string, { code }: NodeJS.ErrnoException) {
    const hint = IS_WINDOWS ? " (run a batch file with cmd /c)" : /\s/.test(program) ? " (for a shell, use sh -c)" : ""
    super(`${program}: ${code === "ENOENT" ? "command not found" : `cannot be executed (${code})`}${hint}`)
    this.exitCode = code === "ENOENT" ? EXIT.notFound : EXIT.notExecutable
  }
}

export function signalExitCode(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal]
}

/** Resolves with the exit code once the command and its children have ended. */
export async function runUserCommand(
  { command: [program = "", ...args], timeoutMs, isOutputRedirected, interrupt }: CommandOptions,
  variables: Readonly<Record<string, string>>,
  watchdog: Watchdog,
): Promise<number> {
  interrupt.throwIfAborted()
  const child = spawn(program, args, {
    env: { ...process.env, ...variables },
    stdio: ["inherit", isOutputRedirected ? process.stderr : "inherit", "inherit"],
    detached: !IS_WINDOWS,
  })
  const { pid } = child
  if (pid === undefined) throw new CommandStartError(program, (await once(child, "error"))[0] as Error)
  const unwatch = watchdog.watch(-pid)
  const { promise: ended, resolve } = Promise.withResolvers<number>()
  const onInterrupt = (): void => resolve(signalExitCode(interrupt.reason as NodeJS.Signals))
  const timer = timeoutMs === undefined ? undefined : setTimeout(resolve, timeoutMs, EXIT.timedOut)
  interrupt.addEventListener("abort", onInterrupt)
  child.once("exit", (code, signal) => resolve(code ?? signalExitCode(signal as NodeJS.Signals)))
  const exitCode = await ended
  clearTimeout(timer)
  interrupt.removeEventListener("abort", onInterrupt)
  if (!IS_WINDOWS) await endGroup(pid, (interrupt.reason as NodeJS.Signals | undefined) ?? "SIGTERM")
  else if (child.exitCode === null) spawnSync("taskkill", ["/pid", String(pid), "/t", "/f"])
  unwatch()
  return exitCode
}

async function endGroup(leader: number, signal: NodeJS.Signals): Promise<void> {
  const deadlineMs = performance.now() + GRACE_MS
  signalGroup(leader, signal)
  while (signalGroup(leader, 0)) {
    if (performance.now() > deadlineMs) return void signalGroup(leader, "SIGKILL")
    await sleep(POLL_MS)
  }
}

/** Returns false if the group has no process left. */
function signalGroup(leader: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-leader, signal)
  } catch {
    return false
  }
}
