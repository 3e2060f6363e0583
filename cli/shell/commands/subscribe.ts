// Prints the changes of a live query until Ctrl-C, or until the reader of standard output goes away. The next page is
// requested only after the reader has taken the previous one, so nothing accumulates.
import { setTimeout as sleep } from "node:timers/promises"
import { maxPageWaitMs, selectedPart } from "../../../cql/language/subscription-text.ts"
import type { RequestOptions } from "../../client/connection.ts"
import { ClientTimeoutError, ConnectionError } from "../../client/frame-socket.ts"
import { type Result, ServerError } from "../../client/response.ts"
import { type Cell, cellOf, expandedText, gridText, headerCell, valueCell } from "../display/table-text.ts"
import { errorText } from "../error-text.ts"
import { interruptible } from "../interrupt.ts"
import { DEFAULT_PAGE_SIZE, type Session } from "../session.ts"
import type { Command, CommandContext } from "./command.ts"
import { printTrace } from "./trace.ts"

const RETRY_MS = 500
const OP_WIDTH = "upsert".length

export const SUBSCRIBE: Command = {
  syntax: /^/,
  usage: "SUBSCRIBE TO (<SELECT>);",
  help: "Prints a query's rows, and then each change to them, until Ctrl-C.",
  run: printChanges,
}

async function printChanges(context: CommandContext): Promise<void> {
  const { session, input, statement } = context
  // Files include the init scripts of clusters and containers, whose startup would never finish.
  if (input.lines.name !== "<stdin>")
    throw new Error("SUBSCRIBE never ends, so it cannot run in a script file. Use the prompt, -e or standard input.")
  const options = {
    consistency: session.consistency,
    pageSize: DEFAULT_PAGE_SIZE,
    timeoutMs: session.options.requestTimeoutMs + maxPageWaitMs(statement),
  }
  let page = await session.query(statement, { ...options, isTraced: session.isTracing })
  if (page.traceId !== null) await printTrace(context, page.traceId, true)
  if (input.isInteractive) session.say("Press Ctrl-C to stop.")
  const table = new ChangeTable(session)
  let warnings: readonly string[] = []
  for (;;) {
    table.print(page)
    for (const warning of page.warnings)
      if (!warnings.includes(warning)) session.output.printError(`Warning: ${warning}\n`)
    if (page.warnings.length > 0) warnings = page.warnings
    const hasReader = await interruptible(session.output.flush(), session.interrupt.signal)
    if (!hasReader || page.pagingState === null) return
    page = await nextPage(context, { ...options, pagingState: page.pagingState })
  }
}

/** Retries transient errors, and reports the start and end of an outage on standard error. */
async function nextPage({ session, statement }: CommandContext, options: RequestOptions): Promise<Result> {
  for (let isRetry = false; ; isRetry = true) {
    try {
      const page = await session.query(statement, options)
      if (isRetry) session.output.printError("Subscription resumed.\n")
      return page
    } catch (error) {
      const isLost = error instanceof ConnectionError || error instanceof ClientTimeoutError
      if (!isLost && !(error instanceof ServerError && error.isTransient)) throw error
      if (!isRetry)
        session.output.printError(`Subscription interrupted, retrying: ${errorText(error, session.endpoint)}\n`)
      await interruptible(sleep(RETRY_MS), session.interrupt.signal)
    }
  }
}

/** Each reset starts a new table. Within a table, columns never shrink, so that later changes line up. */
class ChangeTable {
  readonly #session: Session
  #widths: number[] = []
  #count = 0

  constructor(session: Session) {
    this.#session = session
  }

  print(page: Result): void {
    const { display, isExpanded } = this.#session
    const changes = page.rows.filter(([op]) => String(op) !== "progress")
    if (changes.length === 0) return
    const columns = selectedPart(page.columns)
    const header = [{ name: "op" }, ...columns].map(({ name }) => headerCell(name, display))
    const rows = changes.map((row): Cell[] => {
      const [op, values] = [String(row[0]), selectedPart(row)]
      const cells = columns.map(({ type }, at) =>
        op === "reset" ? cellOf("") : valueCell(type, values[at] ?? null, display),
      )
      return [cellOf(op), ...cells]
    })
    const isReset = String(changes[0]?.[0]) === "reset"
    if (isReset) this.#widths = [OP_WIDTH]
    for (const row of rows)
      for (const [at, { width }] of row.entries()) this.#widths[at] = Math.max(this.#widths[at] ?? 0, width)
    const text = isExpanded
      ? expandedText(header, rows, this.#count + 1)
      : gridText(header, rows, { withHeader: isReset, minWidths: this.#widths })
    this.#count += rows.length
    this.#session.printResult(isReset ? `\n${text}` : text)
  }
}
