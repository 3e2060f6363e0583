// The transactions workload: transfers, list appends and unique names across partitions (transaction-model.ts).
//
// Invariant 1: the history is strictly serializable, which is linearizability of the whole database. The accounts'
//              lists show which writes committed and in which order, so the search is short even for a long history.
// Invariant 2: in that order, every read of a view equals the view's query on the base rows.
// Invariant 3: without further transactions, plain reads come to show whole transactions and matching views.
import type { Random } from "../../runtime/random.ts"
import { type Operation, whyNotLinearizable } from "../checkers/linearizability.ts"
import {
  AUDIT,
  type Account,
  type Accounts,
  FIRST_ACCOUNTS,
  IDS,
  READ_LOGS,
  SCHEMA,
  type Statement,
  VIEW_READS,
  drawStatement,
} from "./transaction-model.ts"
import { type Outcome, type Rows, type Session, type Verdict, type Workload, counted } from "./workload.ts"

interface Call {
  readonly statement: Statement
  /** The positions of the request and the response among all events. The first is also the statement's number. */
  readonly called: number
  readonly responded: number
  readonly outcome: Outcome
}

/** For each account, the numbers of the statements that changed it. */
type Logs = readonly (readonly number[])[]

export class Transactions implements Workload {
  readonly name = "transactions"
  readonly clients = 4
  readonly roundMs = 200
  readonly schema = SCHEMA
  steps = 0
  unknown = 0
  readonly #calls: Call[] = []
  #events = 0
  /** It is kept, because `check` is retried, and later reads must not hide it. */
  #violation: string | null = null

  async step(_client: number, session: Session, random: Random): Promise<void> {
    const outcome = await this.#call(session, drawStatement(this.#events, random))
    // The check for progress counts steps, so a transaction that only timed out must not be one.
    if (outcome.kind !== "refused") counted(this, outcome)
  }

  reads(): readonly string[] {
    return [
      "SELECT id, balance, branch, tier FROM ks.accounts",
      "SELECT id, name FROM ks.owners",
      ...VIEW_READS.map(({ text }) => text),
    ]
  }

  judge([rows = [], owners = [], ...views]: readonly Rows[]): Verdict {
    const accounts = IDS.map((id): Account => {
      const [balance = NaN, branch = NaN, tier = NaN] = rowOf(rows, id).map(Number)
      return { balance, branch, tier, name: rowOf(owners, id).map(Number)[0] ?? null, version: 0 }
    })
    const total = (all: Accounts): number => all.reduce((sum, { balance }) => sum + balance, 0)
    const unfinished = VIEW_READS.flatMap((read, index) =>
      returns(read, accounts, views[index] ?? [])
        ? []
        : `${read.text} gives ${views[index]?.join("; ")} for ${JSON.stringify(accounts)}`,
    )
    if (total(accounts) !== total(FIRST_ACCOUNTS)) unfinished.push(`the balances add up to ${total(accounts)}`)
    return { wrong: [], unfinished }
  }

  async check(session: Session): Promise<void> {
    if (this.#violation === null) {
      const outcomes = [await this.#call(session, AUDIT)]
      for (const read of VIEW_READS) outcomes.push(await this.#call(session, read))
      const last = await session.ask(READ_LOGS)
      if ([...outcomes, last].some(({ kind }) => kind !== "done")) throw new Error("transactions: a lock is stuck")
      this.#violation = this.#whyNotSerializable(
        IDS.map((id) => rowOf(last.rows, id)[0]?.match(/\d+/g)?.map(Number) ?? []),
      )
    }
    if (this.#violation !== null) throw new Error(`transactions: not strictly serializable\n${this.#violation}`)
  }

  async #call(session: Session, statement: Statement): Promise<Outcome> {
    const called = this.#events++
    const outcome = await session.ask(statement.text, statement.consistency)
    this.#calls.push({ statement, called, responded: this.#events++, outcome })
    return outcome
  }

  #whyNotSerializable(logs: Logs): string | null {
    const [committed, end] = [new Set(logs.flat()), this.#events]
    const operations = this.#calls
      .filter(({ called, outcome: { kind } }) => kind === "done" || (kind === "unknown" && committed.has(called)))
      .map((call): Operation<Accounts> => ({
        calledMs: call.called,
        respondedMs: call.outcome.kind === "done" ? call.responded : end,
        text: `${call.statement.text} => ${call.outcome.kind} ${call.outcome.rows.join("; ")}`,
        apply: (accounts) => stateAfter(call, accounts, logs, committed.has(call.called)),
      }))
    const last: Operation<Accounts> = {
      calledMs: end + 1,
      respondedMs: end + 2,
      text: `the lists are ${JSON.stringify(logs)}`,
      apply: (accounts) => (accounts.every(({ version }, id) => version === logs[id]?.length) ? accounts : null),
    }
    return whyNotLinearizable([...operations, last], FIRST_ACCOUNTS)
  }
}

/** Returns null if the call's response, or its place in the lists, is impossible in this state. */
function stateAfter(
  { statement, called, outcome }: Call,
  accounts: Accounts,
  logs: Logs,
  hasWritten: boolean,
): Accounts | null {
  if (outcome.kind === "done" && !returns(statement, accounts, outcome.rows)) return null
  const changes = statement.changes?.(accounts) ?? []
  if (hasWritten && changes.length === 0) return null
  const next = [...accounts]
  for (const [id, change] of changes) {
    const account = accounts[id] as Account
    if (logs[id]?.[account.version] !== called) return null
    next[id] = { ...account, ...change, version: account.version + 1 }
  }
  return next
}

function returns(statement: Statement, accounts: Accounts, rows: Rows): boolean {
  return (statement.rows?.(accounts) ?? []).map((row) => row.map(String)).join(";") === rows.join(";")
}

/** Returns the other columns of the row that begins with `id`. */
function rowOf(rows: Rows, id: number): readonly string[] {
  return rows.find(([first]) => first === String(id))?.slice(1) ?? []
}
