// Runs this checkout's `belvedere` command to completion.
import { execFile } from "node:child_process"
import { dirname } from "node:path"
import { expect, test } from "vitest"
import { sampled, seedBlock } from "../tiers/sample.ts"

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

/** Registers a test in which `simulate` passes a sample of `count` of the `all` seeds that begin at `first`. */
export function testSimulation(args: string, count: number, all: number, first = 1): void {
  const seeds = seedBlock(count, all, first)
  const command = `simulate ${args} --seed ${seeds[0]} --seeds ${seeds.length}`
  test(`${command} passes`, async () => {
    const { code, output } = await belvedere(command)
    expect(code, output.slice(-6000)).toBe(0)
    expect(output.match(/: ok/g)).toHaveLength(seeds.length)
  })
}
