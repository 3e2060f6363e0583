import { execFile } from "node:child_process"
import { promisify } from "node:util"
import { IMAGE } from "./image.ts"

/**
 * Podman relies on systemd to run health checks, and systemd may be absent, so the test runs them itself. Returns a
 * function that stops them.
 */
export function runHealthChecks(): () => void {
  if (process.env["CONTAINER_CLI"] !== "podman") return () => undefined
  let isEnded = false
  const run = async (): Promise<void> => {
    const { stdout } = await promisify(execFile)("podman", ["ps", "--format", "{{.ID}} {{.Image}}"])
    const ids = stdout
      .split("\n")
      .filter((line) => line.includes(IMAGE))
      .map((line) => line.split(" ")[0] as string)
    await Promise.all(ids.map((id) => promisify(execFile)("podman", ["healthcheck", "run", id]).catch(() => undefined)))
    if (!isEnded) setTimeout(() => void run(), 250)
  }
  void run()
  return () => {
    isEnded = true
  }
}
