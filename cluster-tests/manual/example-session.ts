// Runs the manual's examples on a simulated cluster, over the native protocol, and prints their results as the shell
// does. Row counts and the driver's wrapping of errors are left out.
import { type Result, ServerError, readResult } from "../../cli/client/response.ts"
import { DEFAULT_DISPLAY } from "../../cli/shell/display/display-options.ts"
import { cellOf, gridText, tableText, valueCell } from "../../cli/shell/display/table-text.ts"
import { CONSISTENCY, type Consistency, ERROR_CODE } from "../../cql/errors.ts"
import { splitStatements } from "../../cql/language/split-statements.ts"
import { selectedPart } from "../../cql/language/subscription-text.ts"
import { OperationError } from "../../node/admin/member-operations.ts"
import type { OperationResponse } from "../../node/admin/operations.ts"
import { SimulatedBackEnd } from "../cql/simulated-back-end.ts"
import { operate } from "../simulated/members.ts"

/** The comments that mark a statement which an example expects to fail, or to warn. */
const FAILS = /-- fails\b/g
const WARNS = /-- warns\b/g
const REFUSALS: readonly number[] = [ERROR_CODE.invalid, ERROR_CODE.config, ERROR_CODE.syntax]
const PAGE_SIZE = 100
const LINE_WIDTH = 116
const OP_WIDTH = "upsert".length

interface Subscription {
  readonly statement: string
  pagingState: Result["pagingState"]
}

export class ExampleSession {
  readonly #backEnd: SimulatedBackEnd
  #consistency: Consistency = CONSISTENCY.one
  #subscription: Subscription | null = null

  private constructor(backEnd: SimulatedBackEnd) {
    this.#backEnd = backEnd
  }

  static async start(nodes: number): Promise<ExampleSession> {
    const options = { seed: 1, nodes, replicationFactor: nodes, flushAfterWrites: false, hasViewExtensions: true }
    return new ExampleSession(await SimulatedBackEnd.start(options))
  }

  /** Requests one page. Rejects with ServerError. */
  async query(statement: string, pagingState: Result["pagingState"] = null): Promise<Result> {
    const client = await this.#backEnd.client(1)
    const parameters = { consistency: this.#consistency, pageSize: PAGE_SIZE, ...(pagingState && { pagingState }) }
    return readResult(await this.#backEnd.wait(client.query(statement, parameters)))
  }

  /**
   * Returns what the statements print, followed by the changes that they cause in the open subscription. Rejects unless
   * as many statements fail and warn as are marked, so that UPDATE_GOLDENS never records a broken example.
   */
  async run(script: string): Promise<string> {
    const { statements, rest } = splitStatements(script)
    if (rest !== "") throw new Error(`a statement lacks its semicolon: ${rest}`)
    const outputs: string[] = []
    const errors: string[] = []
    for (const statement of statements) {
      try {
        outputs.push(await this.#print(statement))
      } catch (error) {
        if (!(error instanceof ServerError)) throw error
        errors.push(error.message)
        outputs.push(wrapped(`Error: ${error.message}`))
      }
    }
    if (errors.length !== (script.match(FAILS)?.length ?? 0))
      throw new Error(`mark exactly the statements that fail with "-- fails":\n${script}\n${errors.join("\n")}`)
    const warned = outputs.filter((output) => /^Warning: /m.test(output))
    if (warned.length !== (script.match(WARNS)?.length ?? 0))
      throw new Error(
        `avoid the warning, or mark exactly the statements that warn with "-- warns":\n${script}\n${warned.join("\n")}`,
      )
    outputs.push(await this.#changes())
    return outputs
      .map((output) => output.replaceAll(/ +$/gm, "").trimEnd())
      .filter((output) => output !== "")
      .join("\n\n")
  }

  /** Runs the admin operation behind a command. */
  operate(name: string, parameters: Readonly<Record<string, string>>): Promise<OperationResponse> {
    return operate(this.#backEnd.cluster, 1, name, parameters)
  }

  unsubscribe(): void {
    this.#subscription = null
  }

  async #print(statement: string): Promise<string> {
    if (statement === "CONSISTENCY QUORUM") {
      this.#consistency = CONSISTENCY.quorum
      return ""
    }
    if (/^SUBSCRIBE\b/i.test(statement)) {
      const page = await this.query(statement)
      this.#subscription = { statement, pagingState: page.pagingState }
      return changesText(page)
    }
    const { kind, columns, rows, warnings, pagingState } = await this.query(statement)
    if (pagingState !== null) throw new Error(`an example cannot show more than one page: ${statement}`)
    const table = kind === "rows" ? tableText(columns, rows, DEFAULT_DISPLAY) : ""
    return table + warnings.map((warning) => wrapped(`Warning: ${warning}`)).join("\n")
  }

  /** One page holds all differences between the subscriber's copy and the current result. */
  async #changes(): Promise<string> {
    const subscription = this.#subscription
    if (subscription === null) return ""
    const page = await this.query(subscription.statement, subscription.pagingState)
    subscription.pagingState = page.pagingState
    return changesText(page)
  }
}

/** Resolves with false if the statement or admin operation is refused. Rejects on any other error. */
export async function isAccepted(attempt: Promise<unknown>): Promise<boolean> {
  try {
    await attempt
    return true
  } catch (error) {
    if (error instanceof OperationError || (error instanceof ServerError && REFUSALS.includes(error.code))) return false
    throw error
  }
}

function changesText({ columns, rows }: Result): string {
  const selected = selectedPart(columns)
  const changes = rows.flatMap((row) => {
    const [op, values] = [String(row[0]), selectedPart(row)]
    const cells = selected.map(({ type }, at) =>
      op === "reset" ? cellOf("") : valueCell(type, values[at] ?? null, DEFAULT_DISPLAY),
    )
    return op === "progress" ? [] : [[cellOf(op), ...cells]]
  })
  const header = ["op", ...selected.map(({ name }) => name)].map(cellOf)
  return changes.length === 0 ? "" : gridText(header, changes, { minWidths: [OP_WIDTH] })
}

/** Breaks a message at spaces, so that it fits the page. */
function wrapped(message: string): string {
  return message.replaceAll(new RegExp(`(.{1,${LINE_WIDTH}})(?: |$)`, "gm"), "$1\n  ").trimEnd()
}
