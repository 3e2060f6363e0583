// Interrupts `belvedere import` with SIGKILL at the worst time: when the target has rows that the state file does not
// count yet, so that the next run must write them again.
import { ok } from "node:assert/strict"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { existsSync, readFileSync } from "node:fs"
import { setTimeout as sleep } from "node:timers/promises"
import type { Client } from "cassandra-driver"
import { LAUNCHER } from "../processes/launcher.ts"

/** Runs an import with `args`, and kills it inside `table`. Resolves with the rows recorded and the rows written. */
export async function killImport(
  args: readonly string[],
  statePath: string,
  target: Client,
  table: string,
): Promise<{ recorded: number; written: number }> {
  const child = spawn(process.execPath, [LAUNCHER, "import", ...args], { stdio: ["ignore", "ignore", "inherit"] })
  const exit = once(child, "exit")
  const progress = async (): Promise<{ recorded: number; written: number }> => {
    type State = { tables: Record<string, { rows: number }> }
    const state = existsSync(statePath) ? (JSON.parse(readFileSync(statePath, "utf8")) as State) : null
    const recorded = state?.tables[table]?.rows ?? 0
    if (recorded === 0) return { recorded, written: 0 }
    return { recorded, written: Number((await target.execute(`SELECT count(*) FROM ${table}`)).first()["count"]) }
  }
  try {
    for (;;) {
      ok(child.exitCode === null, "the import ended before it could be killed")
      const { recorded, written } = await progress()
      if (written > recorded) break
      await sleep(50)
    }
  } finally {
    child.kill("SIGKILL")
    await exit
  }
  return progress()
}
