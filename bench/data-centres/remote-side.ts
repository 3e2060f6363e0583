// Runs a `Side` in a new network namespace. The namespace has no name, so it disappears with its last process.
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { join } from "node:path"
import type { Centre, Database } from "./layout.ts"
import type { Side } from "./side.ts"

export class RemoteSide {
  readonly pid: number
  /** Resolves when the namespace exists. */
  readonly ready: Promise<unknown>
  readonly #centre: Centre
  readonly #child: ChildProcess
  readonly #exited: Promise<unknown>

  constructor(database: Database, centre: Centre) {
    const command = ["--net", process.execPath, join(import.meta.dirname, "side.ts"), database, String(centre)]
    this.#centre = centre
    this.#child = spawn("unshare", command, { stdio: ["ignore", "inherit", "inherit", "ipc"] })
    this.#exited = once(this.#child, "exit")
    this.pid = this.#child.pid!
    this.ready = this.#reply()
  }

  /** REQUIRES: the previous call has finished. */
  call<Name extends keyof Side>(method: Name, ...args: Parameters<Side[Name]>): ReturnType<Side[Name]> {
    this.#child.send({ method, args })
    return this.#reply() as ReturnType<Side[Name]>
  }

  async stop(): Promise<void> {
    if (this.#child.connected) this.#child.disconnect()
    await this.#exited
  }

  async #reply(): Promise<unknown> {
    const exit = this.#exited.then(() => [{ error: "its process has exited" }])
    const [reply] = await Promise.race([once(this.#child, "message"), exit])
    const { result, error } = reply as { result?: unknown; error?: string }
    if (error !== undefined) throw new Error(`Data centre ${this.#centre}: ${error}`)
    return result
  }
}
