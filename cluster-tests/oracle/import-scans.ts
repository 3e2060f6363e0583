// Checks that an import reads every row although the server ends a query early. It runs against Belvedere and against
// real Cassandra.
import { deepStrictEqual, equal, match } from "node:assert/strict"
import { readFileSync, writeFileSync } from "node:fs"
import type { Client } from "cassandra-driver"
import { type Layout, readLayout } from "../../cli/import/layout.ts"
import { readKeyspace } from "../../cli/import/read-schema.ts"
import { type ScanOptions, scan } from "../../cli/import/scan.ts"
import type { Reader } from "../../cli/import/session.ts"
import { belvedere } from "../processes/launcher.ts"

/** Murmur3 gives each of these keys the token 42. */
const SAME_TOKEN = [
  "0x92f1779d4f8ebd8f3ef02d9649baf652",
  "0xa53ad30fcd17f9dcc470fb44246f4a8b",
  "0xadde54ea099dbb4f19ad7a20280758ca",
]

/** Creates the keyspace `scans`, with every shape of key that a scan must continue from. */
export async function loadScanTables(client: Client): Promise<void> {
  const statements = [
    "CREATE KEYSPACE scans WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE scans.narrow (k blob PRIMARY KEY, v int)",
    `CREATE TABLE scans.wide (k blob, a int, b text, c int, s int static, v int, PRIMARY KEY (k, a, b, c))
      WITH CLUSTERING ORDER BY (a DESC, b ASC, c DESC)`,
    'CREATE TABLE scans.composite ("K" text, l frozen<list<int>>, c frozen<set<int>>, PRIMARY KEY (("K", l), c))',
    `CREATE TABLE scans.dense (k int, a int, b int, v int, PRIMARY KEY (k, a, b))
      WITH COMPACT STORAGE AND CLUSTERING ORDER BY (a DESC, b DESC)`,
  ]
  const insert = (rest: string): number => statements.push(`INSERT INTO scans.${rest}`)
  for (const k of [...SAME_TOKEN, "0x00", "0x01", "0xff"]) {
    insert(`narrow (k, v) VALUES (${k}, 1)`)
    insert(`wide (k, s) VALUES (${k}, 1)`)
    if (k === "0x01") continue
    for (const a of ["blobAsInt(0x)", "1"])
      for (const b of ["''", "'x'"])
        for (const c of [-1, 1]) insert(`wide (k, a, b, c) VALUES (${k}, ${a}, ${b}, ${c})`)
  }
  for (const k of ["''", "'x'"])
    for (const l of ["[]", "[1]"])
      for (const c of ["{}", "{1}"]) insert(`composite ("K", l, c) VALUES (${k}, ${l}, ${c})`)
  for (const key of ["1, 1", "1, 2", "2, 1"]) {
    insert(`dense (k, a, v) VALUES (${key}, 0)`)
    for (const b of [1, 2]) insert(`dense (k, a, b, v) VALUES (${key}, ${b}, 0)`)
  }
  for (const text of statements) await client.execute(text)
}

/** Compares scans that start new queries often, or resume after each row, with one unpaged query. */
export async function assertCompleteScans(reader: Reader): Promise<void> {
  const hex = (key: readonly (Buffer | null)[]): string => key.flatMap((part) => part?.toString("hex") ?? []).join("/")
  for (const layout of await readLayouts(reader)) {
    const { rows } = await reader.select(layout.select, {})
    if (layout.name === "scans.narrow" && layout.hasBigintTokens)
      equal(rows.filter((row) => row.at(-1)?.readBigInt64BE(0) === 42n).length, SAME_TOKEN.length)
    const keys = rows.map((row) => row.slice(0, layout.keys.length).filter((part) => part !== null))
    const assertScan = async (from: number, options: Partial<ScanOptions>): Promise<void> => {
      const found: string[] = []
      let count = 0
      for await (const page of scan(reader, layout, { maxRows: 1000, rowsPerSecond: Infinity, ...options })) {
        for (const { isStatic, key } of page.rows) if (!isStatic) found.push(hex(key))
        count += page.count
      }
      const regular = keys.slice(from).filter((key) => layout.statics.length === 0 || key.length > 1)
      deepStrictEqual([layout.name, from, count, found], [layout.name, from, keys.length - from, regular.map(hex)])
    }
    for (const rowsPerQuery of [1, 2, 3, 7]) await assertScan(0, { rowsPerQuery })
    for (const [at, afterKey] of keys.entries()) await assertScan(at + 1, { afterKey })
  }
}

/**
 * Resumes from a state file of an earlier release, whose paging state allows only two more rows, as it does after
 * 2^31-3 rows. `args` name both clusters.
 */
export async function assertPagingStateResumes(reader: Reader, args: readonly string[], path: string): Promise<void> {
  const all = ["import", ...args, "--keyspace", "scans", "--state", path]
  equal((await belvedere(...all, "--sample", "3")).code, 0)
  const state = JSON.parse(readFileSync(path, "utf8")) as { tables: Record<string, { identity: string }> }
  for (const { name, select } of await readLayouts(reader)) {
    const { pagingState } = await reader.select(`${select} LIMIT 5`, { pageSize: 3 })
    const position = pagingState!.toString("base64")
    Object.assign(state.tables[name]!, { position, lastKey: undefined })
  }
  // An earlier release took this table for complete when its paging state ran out.
  Object.assign(state.tables["scans.narrow"]!, { position: null, rows: 2 ** 31 - 1, isComplete: true })
  writeFileSync(path, JSON.stringify(state))
  const resumed = await belvedere(...all)
  match(resumed.out, /wide: resuming after 3 rows\nscans.wide: copied 41 rows/)
  match(resumed.error, /scans.narrow: an earlier release stopped after 2,147,483,647 rows.*--merge/)
  equal(resumed.code, 2)
  const { code, out, error } = await belvedere(...all, "--merge", "--verify")
  match(out, /narrow: copied 6 rows.*\nscans.wide: already copied 41 rows/)
  equal(code, 0, out + error)
}

async function readLayouts(reader: Reader): Promise<Layout[]> {
  return Promise.all((await readKeyspace(reader, "scans"))!.tables.map((table) => readLayout(reader, table)))
}
