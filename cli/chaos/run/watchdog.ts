// Cleans up if this process is killed with SIGKILL. Running nodes would notice that by themselves, but a paused node
// and the user's command would not.
//
// The watchdog is a shell that reads lists of process ids from a pipe. When the pipe closes, it kills the processes of
// the last list and deletes the cluster's temporary directory. There is none on Windows, where children end with their
// parent.
import { type ChildProcess, spawn } from "node:child_process"
import { IS_WINDOWS } from "../../../runtime/real/windows-files.ts"

const SCRIPT = 'ids=; while read -r line; do ids=$line; done; kill -s KILL -- $ids; sleep 1; rm -rf -- "$1"'

export class Watchdog {
  readonly #shell: ChildProcess | null = null
  readonly #ids = new Set<number>()

  constructor(directory: string) {
    if (IS_WINDOWS) return
    this.#shell = spawn("/bin/sh", ["-c", SCRIPT, "belvedere-watchdog", directory], {
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    })
    // A system without a shell has no watchdog.
    this.#shell.on("error", () => undefined).stdin?.on("error", () => undefined)
  }

  /** Watches a process, or a process group if `id` is negative, until the returned function is called. */
  watch(id: number): () => void {
    this.#ids.add(id)
    this.#send()
    return () => {
      this.#ids.delete(id)
      this.#send()
    }
  }

  stop(): void {
    this.#shell?.kill("SIGKILL")
  }

  #send(): void {
    this.#shell?.stdin?.write(`${[...this.#ids].join(" ")}\n`)
  }
}
