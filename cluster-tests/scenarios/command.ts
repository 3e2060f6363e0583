// Runs this checkout's `belvedere` command to completion.
import { execFile } from "node:child_process"
import { dirname } from "node:path"
import { sampled } from "../tiers/sample.ts"

export const ROOT = dirname(dirname(import.meta.dirname))

/**
 * Runs the command with space-separated arguments. `bug` is the name of a bug to plant (see cluster-tests/planted/).
 */
export function belvedere(args: string, bug?: string): Promise<{ readonly code: unknown; readonly output: string }> {
  const planting = bug === undefined ? [] : ["--import", "./cluster-tests/planted/plant.ts"]
  const options = {
    cwd: ROOT,
    env: { ...process.env, PLANTED_BUG: bug },
    timeout: sampled(590_000, 3_590_000),
    maxBuffer: 64 << 20,
  }
  return new Promise((resolve) => {
    execFile(process.execPath, [...planting, "node/launch.mjs", ...args.split(" ")], options, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : error.code, output: stdout + stderr }),
    )
  })
}
