// The import of `belvedere start --sstables`.
import { CONSISTENCY } from "../../cql/errors.ts"
import type { Target } from "../../node/admin/admin-client.ts"
import { type Report, consoleReport } from "../import/report.ts"
import { Writer } from "../import/session.ts"
import type { LocalImport } from "../local/start-options.ts"
import { type SSTableOptions, importSSTables } from "./import-sstables.ts"

export function importLocally(
  { connection, hosts, print, printError, isRerun }: LocalImport,
  options: SSTableOptions,
): Promise<boolean> {
  const target = new Writer("target", connection, CONSISTENCY.quorum)
  const report: Report = { ...consoleReport(), result: print, error: printError }
  return importSSTables({ target, admin: hosts[0] as Target, hosts, report, isRerun }, options).finally(() =>
    target.close(),
  )
}
