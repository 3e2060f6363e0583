// Waits until the target has built a view or an index.
import { setTimeout as sleep } from "node:timers/promises"
import { ERROR_CODE } from "../../cql/errors.ts"
import { ServerError } from "../client/response.ts"
import { displayName } from "./cql-text.ts"
import type { Creation } from "./create-statements.ts"
import type { Report } from "./report.ts"
import type { Writer } from "./session.ts"

const POLL_INTERVAL_MS = 100

export async function waitForBuild(target: Writer, { kind, name }: Creation, report: Report): Promise<void> {
  for (;;) {
    const delay = kind === "view" ? await viewDelay(target, name) : await indexDelay(target, name)
    if (delay === null) return
    report.progress(`${kind} ${name}: ${delay}`, null)
    await sleep(POLL_INTERVAL_MS)
  }
}

/** Returns what the build is waiting for, or null if there is nothing to wait for. */
function viewDelay(target: Writer, name: string): Promise<string | null> {
  return target.retry(async () => {
    try {
      await target.attempt(`WAIT FOR VIEW ${name} USING TIMEOUT 2s`)
      return null
    } catch (error) {
      if (error instanceof ServerError && error.code === ERROR_CODE.readTimeout) return error.message
      throw error
    }
  })
}

/** Sees only the contacted node's build. The other nodes answer queries correctly during theirs. */
async function indexDelay(target: Writer, name: string): Promise<string | null> {
  // The index of a view is not listed. The wait for the view includes it.
  const listed = await target.objects<{ keyspace_name: string; index_name: string }>(
    "SELECT * FROM system_schema.indexes",
  )
  if (!listed.some((row) => displayName(row.keyspace_name, row.index_name) === name)) return null
  // In this table, `table_name` holds the keyspace.
  const built = await target.objects<{ table_name: string; index_name: string }>('SELECT * FROM system."IndexInfo"')
  return built.some((row) => displayName(row.table_name, row.index_name) === name) ? null : "building"
}
