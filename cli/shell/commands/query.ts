// Sends a statement to the server, and prints its rows page by page, then its warnings and traces.
import type { Result } from "../../client/response.ts"
import { tableText } from "../display/table-text.ts"
import { interruptible } from "../interrupt.ts"
import type { Session } from "../session.ts"
import type { CommandContext } from "./command.ts"
import { printTrace } from "./trace.ts"

/** The result of a conditional write has no row count. */
const IS_WRITE = /^(insert|update|delete|begin)\b/i
/** This statement has its own timeout, which is longer than a request's. */
const IS_WAIT = /^wait\s+for\b/i
const SCHEMA_MISMATCH =
  "Warning: schema version mismatch detected; check the schema versions of your nodes in system.local and system.peers.\n"

export async function runQuery(context: CommandContext): Promise<void> {
  const { session, statement } = context
  const readsTraces = session.keyspace === "system_traces" || /\bfrom\s+system_traces\s*\./i.test(statement)
  const warnings = new Set<string>()
  const traceIds: Buffer[] = []
  let elapsedMs = 0
  const fetchPage = async (pagingState: Buffer | null): Promise<Result> => {
    const startMs = performance.now()
    const result = await session.query(statement, {
      consistency: session.consistency,
      serialConsistency: session.serialConsistency,
      isTraced: session.isTracing && !readsTraces && !/^use\b/i.test(statement),
      ...(session.pageSize ? { pageSize: session.pageSize } : {}),
      ...(IS_WAIT.test(statement) ? { timeoutMs: Infinity } : {}),
      ...(pagingState === null ? {} : { pagingState }),
    })
    elapsedMs += performance.now() - startMs
    for (const warning of result.warnings) warnings.add(warning)
    if (result.traceId !== null) traceIds.push(result.traceId)
    return result
  }
  const first = await fetchPage(null)
  if (first.kind === "schema" && !(await session.schemaAgreement.wait())) session.output.printError(SCHEMA_MISMATCH)
  if (first.kind === "rows") await printRows(context, first, fetchPage)
  if (warnings.size > 0) session.printResult(`\nWarnings :\n${[...warnings].join("\n\n")}\n\n`)
  for (const id of traceIds) await printTrace(context, id, true)
  if (session.showsElapsed) session.printResult(`(${Math.round(elapsedMs)}ms elapsed)\n`)
}

async function printRows(
  { session, input, statement }: CommandContext,
  first: Result,
  fetchPage: (pagingState: Buffer) => Promise<Result>,
): Promise<void> {
  const { isInteractive, lines } = input
  const columnKinds = session.display.color ? await readColumnKinds(session, first) : new Map<string, string>()
  let count = 0
  session.printResult("\n")
  for (let page = first; ; page = await fetchPage(page.pagingState)) {
    const layout = {
      expanded: session.isExpanded,
      firstRowNumber: count + 1,
      withHeader: page === first || isInteractive,
      withBlankLine: isInteractive,
      columnKinds,
    }
    if (page === first || page.rows.length > 0)
      session.printResult(tableText(page.columns, page.rows, session.display, layout))
    count += page.rows.length
    if (page.pagingState === null) break
    if (session.capture !== null) continue
    if (!(await interruptible(session.output.flush(), session.interrupt.signal))) return
    // A pasted statement must not be taken for the answer to this prompt.
    if (isInteractive && !lines.hasTypedAhead)
      if ((await interruptible(lines.read("---MORE---"), session.interrupt.signal)) === null) return
  }
  if (!IS_WRITE.test(statement)) session.printResult(`${isInteractive ? "" : "\n"}(${count} rows)\n`)
}

/** The kinds only choose the colours of the header, so a failure to read them is not an error. */
async function readColumnKinds(session: Session, { columns: [column] }: Result): Promise<Map<string, string>> {
  const { rows } = await session
    .query("SELECT column_name, kind FROM system_schema.columns WHERE keyspace_name = ? AND table_name = ?", {
      values: [Buffer.from(column?.keyspace ?? ""), Buffer.from(column?.table ?? "")],
    })
    .catch(() => ({ rows: [] }))
  return new Map(rows.map(([name, kind]) => [String(name), String(kind)]))
}
