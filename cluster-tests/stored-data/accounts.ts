// The content of the archive 2a2e6b22-transactions: a transactional table with an atomic view, and a staged view under
// 'sql'. The archive also has a backup in `backup/`, and the objects of a backup in S3 in `s3/`.

export const ACCOUNTS = [
  "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
  "CREATE TABLE ks.accounts (id int PRIMARY KEY, branch int, balance int) WITH transactional_mode = 'mixed_reads'",
  "CREATE TABLE ks.branches (id int PRIMARY KEY, city text)",
  `CREATE MATERIALIZED VIEW ks.per_branch REFRESH ON COMMIT AS
    SELECT branch, sum(balance) AS total FROM ks.accounts GROUP BY branch`,
  `CREATE MATERIALIZED VIEW ks.per_city AS SELECT b.city, sum(a.balance) AS total
    FROM ks.accounts a JOIN ks.branches b ON a.branch = b.id GROUP BY b.city WITH semantics = 'sql'`,
  "INSERT INTO ks.branches (id, city) VALUES (0, 'Oslo')",
  "INSERT INTO ks.branches (id) VALUES (1)",
  ...[1, 2, 3, 4].map((id) => `INSERT INTO ks.accounts (id, branch, balance) VALUES (${id}, ${id % 2}, 100)`),
]

export const WAIT_FOR_ACCOUNT_VIEWS = ["WAIT FOR VIEW ks.per_branch", "WAIT FOR VIEW ks.per_city"]

/** Completed before the backups. */
export const FINISHED = transfer(1, 1, 4)
/** Committed, but only account 1 is written. */
export const HALF_APPLIED = transfer(10, 1, 2)
/** Holds its locks, and is not decided. */
export const UNDECIDED = transfer(50, 3, 4)

export function transfer(amount: number, from: number, to: number): string {
  return `BEGIN TRANSACTION UPDATE ks.accounts SET balance -= ${amount} WHERE id = ${from};
    UPDATE ks.accounts SET balance += ${amount} WHERE id = ${to}; COMMIT TRANSACTION`
}

/** The sorted rows that each query returns if accounts 1 to 4 have these balances. */
export function accountResults([a, b, c, d]: readonly [number, number, number, number]): [string, string[]][] {
  return [
    ["SELECT id, balance FROM ks.accounts", [`1 ${a}`, `2 ${b}`, `3 ${c}`, `4 ${d}`]],
    ["SELECT branch, total FROM ks.per_branch", [`0 ${b + d}`, `1 ${a + c}`]],
    ["SELECT city, total FROM ks.per_city", [`Oslo ${b + d}`, `null ${a + c}`]],
  ]
}
