// Follows the guide's live migration while an application writes to both clusters, and compares them with the driver.
import { deepStrictEqual, equal, match, notDeepStrictEqual } from "node:assert/strict"
import { join } from "node:path"
import type { Client } from "cassandra-driver"
import { belvedere } from "../processes/launcher.ts"

const PARTITIONS = 150
const BUSY_PARTITIONS = 30
const SCHEMA = [
  "CREATE KEYSPACE live WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  "CREATE TYPE live.pair (a int, b int)",
  `CREATE TABLE live.t (k int, c int, v int, s int STATIC, sl list<int> STATIC, l list<int>, e set<int>,
    m map<int, int>, u pair, f frozen<list<int>>, PRIMARY KEY (k, c))`,
  "CREATE TABLE live.counts (k int, c int, n counter, s counter STATIC, PRIMARY KEY (k, c))",
  "CREATE TABLE live.names (name text PRIMARY KEY, owner text)",
]
const ROW = "WHERE k = $k AND c = $c"
/** None is conditional, because the order of a server's and the driver's timestamps depends on timing. */
const WRITES = [
  "INSERT INTO live.t (k, c, v, l, e, m) VALUES ($k, $c, $v, [$v, 1, $v], {$v}, {1: $v})",
  "INSERT INTO live.t (k, c, u, f) VALUES ($k, $c, {a: $v}, [$v])",
  "INSERT INTO live.t (k, c) VALUES ($k, $c)",
  "INSERT INTO live.t (k, c, v) VALUES ($k, $c, 1) USING TTL 100000",
  "INSERT INTO live.t (k, c, v) VALUES ($k, $c, 1)",
  "INSERT INTO live.t (k, c, l, e, m) VALUES ($k, $c, [$v], {$v}, {$v: 1})",
  `UPDATE live.t SET l = l + [$v], e = e + {$v}, m[$v] = $v, u.b = $v ${ROW}`,
  `UPDATE live.t SET l = [$v] + l ${ROW}`,
  "UPDATE live.t SET s = $v, sl = sl + [$v] WHERE k = $k",
  "DELETE s, sl FROM live.t WHERE k = $k",
  `DELETE FROM live.t ${ROW}`,
  "DELETE FROM live.t WHERE k = $k AND c > $c",
  "DELETE FROM live.t WHERE k = $k",
  `UPDATE live.counts SET n = n + $v ${ROW}`,
  "UPDATE live.counts SET s = s - $v WHERE k = $k",
]

/** `endpoints` are the command's options that reach the two clusters. Resolves with the output of the correction. */
export async function assertLiveMigration(
  source: Client,
  target: Client,
  endpoints: readonly string[],
  directory: string,
): Promise<string> {
  const step = async (expectedCode: number, ...args: string[]): Promise<string> => {
    const { code, out, error } = await belvedere("import", ...endpoints, "--keyspace", "live", ...args)
    equal(code, expectedCode, out + error)
    return out + error
  }
  const list = join(directory, "live.jsonl")
  const application = new Application(source, target)
  for (const text of SCHEMA) await source.execute(text)
  await source.execute("INSERT INTO live.names (name, owner) VALUES ('ada', 'first') IF NOT EXISTS")
  for (let count = 0; count < 600; count++) await source.execute(application.nextWrite(PARTITIONS))

  await step(0, "--schema-only")
  deepStrictEqual(await contentOf(target), [])
  for (const client of [source, target])
    await client.execute("INSERT INTO live.names (name, owner) VALUES ('ada', 'second') IF NOT EXISTS")
  match(await application.during(step(0, "--merge", "--state", join(directory, "live.json"))), /--diff and --correct/)
  // These writes fail on one of the clusters.
  for (let count = 0; count < 600; count++)
    await (count % 2 === 0 ? source : target).execute(application.nextWrite(PARTITIONS))
  await target.execute("DELETE FROM live.counts WHERE k IN (40, 41, 42, 43, 44, 45)")
  // A write in flight can hide a difference from a scan. The partitions in use get one that no write removes.
  for (let k = 0; k < BUSY_PARTITIONS; k++) {
    await target.execute(`INSERT INTO live.t (k, c, v) VALUES (${k}, -1, 1)`)
    await source.execute(`UPDATE live.counts SET n = n + 1 WHERE k = ${k} AND c = -1`)
  }
  match(
    await application.during(step(1, "--diff", list), /DELETE FROM live.t WHERE k = \d+$/),
    /owner is "first" on the source and "second" on the target/,
  )

  const expected = await contentOf(source)
  notDeepStrictEqual(await contentOf(target), expected)
  const output = await step(0, "--correct", list)
  deepStrictEqual(await contentOf(target), expected)
  await step(0, "--diff", list)
  // The corrections must not hide later writes.
  for (let count = 0; count < 300; count++) {
    const text = application.nextWrite(PARTITIONS)
    for (const client of [source, target]) await client.execute(text)
  }
  deepStrictEqual(await contentOf(target), await contentOf(source))
  return output
}

class Application {
  readonly #clients: readonly Client[]
  #state = 1

  constructor(...clients: Client[]) {
    this.#clients = clients
  }

  nextWrite(partitions: number): string {
    const below = (limit: number): number => (this.#state = (this.#state * 48_271) % 2_147_483_647) % limit
    const values: Record<string, number> = { $k: below(partitions), $c: below(3), $v: below(5) }
    return WRITES[below(WRITES.length)]!.replaceAll(/\$\w/g, (name) => String(values[name]))
  }

  /** Writes to both clusters until `work` ends. It leaves most partitions alone, so that their differences last. */
  async during<T>(work: Promise<T>, skipped?: RegExp): Promise<T> {
    const ended = new AbortController()
    const write = async (): Promise<void> => {
      while (!ended.signal.aborted) {
        const text = this.nextWrite(BUSY_PARTITIONS)
        if (skipped?.test(text)) continue
        for (const client of this.#clients) await client.execute(text)
      }
    }
    return (await Promise.all([work.finally(() => ended.abort()), write()]))[0]
  }
}

async function contentOf(client: Client): Promise<string[]> {
  const lines: string[] = []
  for (const table of ["t", "counts", "names"]) {
    const { rows } = await client.execute(`SELECT * FROM live.${table}`)
    for (const row of rows) lines.push(`${table} ${JSON.stringify(row)}`)
  }
  const { rows } = await client.execute("SELECT k, c, ttl(v) AS remaining FROM live.t")
  for (const row of rows) if (row["remaining"] !== null) lines.push(`expires ${row["k"]} ${row["c"]}`)
  return lines.sort()
}
