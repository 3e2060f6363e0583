// The statements of the transactions workload, each with its meaning on a plain model. The model has no views: it
// computes the answer to every read of a view from the base rows.
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"

export const IDS = [0, 1, 2, 3]
const VALUES = [0, 1]
const FIRST_BALANCE = 100
/** The filter of the view `ks.funded`. */
const FUNDED_ABOVE = 50

export interface Account {
  readonly balance: number
  readonly branch: number
  readonly tier: number
  /** From the account's row in `ks.owners`, or null if it has none. */
  readonly name: number | null
  /** The length of the account's list, to which every write appends its number. */
  readonly version: number
}
export type Accounts = readonly Account[]
type Value = number | null

export interface Statement {
  readonly text: string
  readonly consistency?: Consistency
  /** The rows that it returns in this state. */
  rows?(accounts: Accounts): readonly (readonly Value[])[]
  /** The accounts that it changes in this state. */
  changes?(accounts: Accounts): readonly (readonly [id: number, change: Partial<Account>])[]
}

export const FIRST_ACCOUNTS: Accounts = IDS.map((id) => ({
  balance: FIRST_BALANCE,
  branch: id % 2,
  tier: 0,
  name: null,
  version: 0,
}))

const MODE = "WITH transactional_mode = 'mixed_reads'"
const VIEWS = {
  owners_by_name: "SELECT name, id FROM ks.owners WHERE name IS NOT NULL PRIMARY KEY (name, id)",
  branch_totals: "SELECT branch, sum(balance) AS total FROM ks.accounts WHERE branch IS NOT NULL GROUP BY branch",
  funded: `SELECT branch, tier, id, balance FROM ks.accounts WHERE branch IS NOT NULL AND tier IS NOT NULL AND balance > ${FUNDED_ABOVE} PRIMARY KEY ((branch, tier), id)`,
}

export const SCHEMA: readonly string[] = [
  `CREATE TABLE ks.accounts (id int PRIMARY KEY, balance int, branch int, tier int, log list<int>) ${MODE}`,
  `CREATE TABLE ks.owners (id int PRIMARY KEY, name int) ${MODE}`,
  ...Object.entries(VIEWS).map(([name, query]) => `CREATE MATERIALIZED VIEW ks.${name} REFRESH ON COMMIT AS ${query}`),
  transaction(
    FIRST_ACCOUNTS.map(
      ({ balance, branch, tier }, id) =>
        `INSERT INTO ks.accounts (id, balance, branch, tier) VALUES (${id}, ${balance}, ${branch}, ${tier});`,
    ),
  ),
  ...Object.keys(VIEWS).map((name) => `WAIT FOR VIEW ks.${name}`),
]

export const READ_LOGS = transaction(`SELECT id, log FROM ks.accounts WHERE id IN (${IDS.join(", ")});`)

/** Reads all balances and both totals at once. */
export const AUDIT: Statement = {
  text: transaction(
    IDS.map((id) => `LET a${id} = (SELECT balance, branch FROM ks.accounts WHERE id = ${id});`),
    VALUES.map((branch) => `LET t${branch} = (SELECT total FROM ks.branch_totals WHERE branch = ${branch});`),
    `SELECT ${IDS.map((id) => `a${id}.balance, a${id}.branch`).join(", ")}, t0.total, t1.total;`,
  ),
  rows: (accounts) => [
    [...accounts.flatMap(({ balance, branch }) => [balance, branch]), ...VALUES.map((each) => totalOf(accounts, each))],
  ],
}

/** A serial read of each partition of each view. */
export const VIEW_READS: readonly Statement[] = VALUES.flatMap((value): Statement[] => [
  {
    text: `SELECT id FROM ks.owners_by_name WHERE name = ${value}`,
    rows: (accounts) => accounts.flatMap(({ name }, id) => (name === value ? [[id]] : [])),
  },
  {
    text: `SELECT total FROM ks.branch_totals WHERE branch = ${value}`,
    rows: (accounts) => [[totalOf(accounts, value)]].filter(([total]) => total !== null),
  },
  ...VALUES.map((other): Statement => ({
    text: `SELECT id, balance FROM ks.funded WHERE branch = ${value} AND tier = ${other}`,
    rows: (accounts) =>
      accounts.flatMap(({ branch, tier, balance }, id) =>
        branch === value && tier === other && balance > FUNDED_ABOVE ? [[id, balance]] : [],
      ),
  })),
]).map((read) => ({ ...read, consistency: CONSISTENCY.serial }))

/** Draws a statement. If it writes, it appends `number` to the list of each account that it changes. */
export function drawStatement(number: number, random: Random): Statement {
  const [id, value] = [random.below(IDS.length), random.below(VALUES.length)]
  const update: Update = (account, ...assignments) =>
    `UPDATE ks.accounts SET ${[...assignments, `log += [${number}]`].join(", ")} WHERE id = ${account};`
  switch (random.below(10)) {
    case 0:
    case 1:
      return transfer(update, id, (id + 1 + random.below(IDS.length - 1)) % IDS.length, 1 + random.below(80))
    case 2:
      return { text: update(id, `branch = ${value}`), changes: () => [[id, { branch: value }]] }
    case 3:
      return { text: update(id, `tier = ${value}`), changes: () => [[id, { tier: value }]] }
    case 4:
    case 5:
      return claim(update, id, value)
    case 6:
      return {
        text: `BEGIN BATCH DELETE FROM ks.owners WHERE id = ${id}; ${update(id)} APPLY BATCH`,
        changes: () => [[id, { name: null }]],
      }
    case 7:
      return AUDIT
    default:
      return VIEW_READS[random.below(VIEW_READS.length)] as Statement
  }
}

type Update = (account: number, ...assignments: string[]) => string

function transfer(update: Update, from: number, to: number, amount: number): Statement {
  const balance = (accounts: Accounts, id: number): number => (accounts[id] as Account).balance
  return {
    text: transaction(
      `LET a = (SELECT balance FROM ks.accounts WHERE id = ${from}); SELECT a.balance; IF a.balance >= ${amount} THEN`,
      update(from, `balance -= ${amount}`),
      update(to, `balance += ${amount}`),
      "END IF",
    ),
    rows: (accounts) => [[balance(accounts, from)]],
    changes: (accounts) =>
      balance(accounts, from) < amount
        ? []
        : [
            [from, { balance: balance(accounts, from) - amount }],
            [to, { balance: balance(accounts, to) + amount }],
          ],
  }
}

/** Two accounts that claim one name conflict only in the view. */
function claim(update: Update, id: number, name: number): Statement {
  const holder = (accounts: Accounts): Value => IDS.find((each) => accounts[each]?.name === name) ?? null
  return {
    text: transaction(
      `LET taken = (SELECT id FROM ks.owners_by_name WHERE name = ${name} LIMIT 1); SELECT taken.id;`,
      `IF taken IS NULL THEN INSERT INTO ks.owners (id, name) VALUES (${id}, ${name}); ${update(id)} END IF`,
    ),
    rows: (accounts) => [[holder(accounts)]],
    changes: (accounts) => (holder(accounts) === null ? [[id, { name }]] : []),
  }
}

function totalOf(accounts: Accounts, branch: number): Value {
  return accounts.reduce<Value>((total, each) => (each.branch === branch ? (total ?? 0) + each.balance : total), null)
}

function transaction(...parts: (string | string[])[]): string {
  return `BEGIN TRANSACTION ${parts.flat().join(" ")} COMMIT TRANSACTION`
}
