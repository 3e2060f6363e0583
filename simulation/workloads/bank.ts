// The bank workload: clients transfer money between the accounts of one partition. Each transfer is a conditional batch
// that requires both balances to be what the client last read.
//
// Invariant 1: in every serial read, and at the end, the balances add up to the initial total.
// Invariant 2: no balance is negative.
import { CONSISTENCY } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import { type Rows, type Session, type Verdict, type Workload, counted } from "./workload.ts"

const ACCOUNTS = 5
const FIRST_BALANCE = 100
const READ = "SELECT balance FROM ks.bank WHERE bank = 0"

export class Bank implements Workload {
  readonly name = "bank"
  readonly clients = 3
  readonly schema = [
    "CREATE TABLE ks.bank (bank int, account int, balance int, PRIMARY KEY (bank, account))",
    ...Array.from(
      { length: ACCOUNTS },
      (_, account) =>
        `INSERT INTO ks.bank (bank, account, balance) VALUES (0, ${account}, ${FIRST_BALANCE}) IF NOT EXISTS`,
    ),
  ]
  steps = 0
  unknown = 0

  async step(_client: number, session: Session, random: Random): Promise<void> {
    const { kind, rows } = counted(this, await session.ask(READ, CONSISTENCY.serial))
    if (kind !== "done") return
    const [wrong] = this.judge([rows]).wrong
    if (wrong !== undefined) throw new Error(`bank: in a serial read ${wrong}`)
    const balance = (account: number): number => Number(rows[account]?.[0])
    const from = random.below(ACCOUNTS)
    const to = (from + 1 + random.below(ACCOUNTS - 1)) % ACCOUNTS
    const amount = random.below(balance(from) + 1)
    const book = (account: number, change: number): string =>
      `UPDATE ks.bank SET balance = ${balance(account) + change} WHERE bank = 0 AND account = ${account} IF balance = ${balance(account)};`
    counted(this, await session.ask(`BEGIN BATCH ${book(from, -amount)} ${book(to, amount)} APPLY BATCH`))
  }

  reads(): readonly string[] {
    return [READ]
  }

  judge([rows = []]: readonly Rows[]): Verdict {
    const balances = rows.map(([balance]) => Number(balance))
    const total = balances.reduce((sum, balance) => sum + balance, 0)
    const isRight = total === ACCOUNTS * FIRST_BALANCE && balances.every((balance) => balance >= 0)
    return { wrong: isRight ? [] : [`the balances are ${balances.join(", ")}: ${total} in all`], unfinished: [] }
  }
}
