// The data for tests of `belvedere import`, and a comparison of two clusters that shares no code with the import: it
// uses the Node.js driver.
import { deepStrictEqual, ok } from "node:assert/strict"
import driver, { type Client, types } from "cassandra-driver"

// The lists that writetime() and ttl() return have null elements, which neither the driver nor Cassandra's JSON can
// represent. This makes the driver decode them.
type WireType = { readonly code: number; readonly info?: unknown }
type Decoder = { decode(bytes: Buffer | null, type: WireType): unknown }
const { prototype } = (driver as unknown as { Encoder: { prototype: Decoder } }).Encoder
const { decode } = prototype
prototype.decode = function (bytes, type) {
  if (bytes === null || bytes.length === 0 || type.code !== types.dataTypes.list) return decode.call(this, bytes, type)
  const elements: unknown[] = []
  for (let at = 4; at < bytes.length;) {
    const size = bytes.readInt32BE(at)
    elements.push(size < 0 ? null : this.decode(bytes.subarray(at + 4, at + 4 + size), type.info as WireType))
    at += 4 + Math.max(0, size)
  }
  return elements
}

/** A column for every type, with two literals. The second is an extreme or an empty value where there is one. */
const COLUMNS: readonly (readonly [name: string, type: string, ordinary: string, unusual: string])[] = [
  ["a", "ascii", "'abc'", "''"],
  ["bi", "bigint", "42", "-9223372036854775808"],
  ["bl", "blob", "0xcafe", "0x"],
  ["bo", "boolean", "true", "blobAsBoolean(0x)"],
  ["da", "date", "'2024-02-29'", "'1600-01-01'"],
  ["de", "decimal", "1.50", "-123456789012345678901234567890.000001"],
  ["db", "double", "19.9", "-0.0"],
  ["du", "duration", "1mo2d3h", "-5ns"],
  ["fl", "float", "19.9", "1.5e30"],
  ["ip", "inet", "'10.0.0.1'", "'2001:db8::1'"],
  ["i", "int", "7", "blobAsInt(0x)"],
  ["si", "smallint", "3", "-32768"],
  ['"Te ""x"" t"', "text", "'it''s'", "'日本語 😀'"],
  ["ti", "time", "'12:34:56.000000789'", "'23:59:59.999999999'"],
  ["ts", "timestamp", "'2024-01-01 00:00:00.123+0000'", "-1"],
  ["tu", "timeuuid", "50554d6e-29bb-11e5-b345-feff819cdc9f", "00000000-0000-1000-8080-808080808080"],
  ["ty", "tinyint", "1", "-128"],
  ["u", "uuid", "123e4567-e89b-42d3-a456-426614174000", "00000000-0000-0000-0000-000000000000"],
  ["vi", "varint", "5", "-123456789012345678901234567890"],
  ["l", "list<text>", "['b', 'a', 'b']", "['']"],
  ["s", "set<int>", "{3, 1}", "{-1}"],
  ["m", "map<timestamp, blob>", "{0: 0x01, 5: 0x}", "{-5: 0xff}"],
  ["fz", "frozen<map<text, frozen<list<int>>>>", "{'a': [1, 1]}", "{}"],
  ["tp", "tuple<int, text>", "(1, 'x')", "(null, '')"],
  ["ad", "address", "{street: 'Main', zip: 1, at: {x: 1, y: 2}}", "{zip: 2}"],
  ["fa", "frozen<address>", "{street: 'High', at: {x: 3}}", "{street: null}"],
  ["la", "list<frozen<zpoint>>", "[{x: 1}, {x: 1}]", "[{y: 2}]"],
  ["ve", "vector<float, 2>", "[1.5, 2.5]", "[0.0, -1.0]"],
]

/** What the source supports. */
export interface Source {
  /** The major release of Cassandra. Vectors and the times of collections are new in 5. */
  readonly major: number
  /** Storage-attached indexes need Cassandra 5 and Murmur3Partitioner. */
  readonly hasSai: boolean
}

const BELVEDERE: Source = { major: 5, hasSai: true }

function columnsOf(major: number): typeof COLUMNS {
  return COLUMNS.filter(([, type]) => major >= 5 || !type.startsWith("vector"))
}

function schemaStatements(ks: string, { major, hasSai }: Source): string[] {
  const definitions = columnsOf(major).map(([name, type]) => `${name} ${type}`)
  return [
    `CREATE KEYSPACE ${ks} WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 1}`,
    `CREATE TYPE ${ks}.zpoint (x int, y int)`,
    `CREATE TYPE ${ks}.address (street text, zip int, at frozen<zpoint>)`,
    `CREATE FUNCTION ${ks}.plus(a int, b int) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return a + b + "''".length() - 1;'`,
    `CREATE AGGREGATE ${ks}.total(int) SFUNC plus STYPE int INITCOND 0`,
    `CREATE TABLE ${ks}.every (k int, c int, st text static, sl list<int> static, ${definitions.join(", ")},
      PRIMARY KEY (k, c)) WITH CLUSTERING ORDER BY (c DESC) AND comment = 'it''s all' AND gc_grace_seconds = 3600`,
    `CREATE TABLE ${ks}.counts (k int, c int, n counter, o counter, s counter static, PRIMARY KEY (k, c))`,
    `CREATE TABLE ${ks}."Expiring" (a int, b text, v int, w int, PRIMARY KEY ((a, b))) WITH default_time_to_live = 50000`,
    `CREATE TABLE ${ks}.dense (k int, a int, b int, v text, PRIMARY KEY (k, a, b)) WITH COMPACT STORAGE`,
    `CREATE TABLE ${ks}.sparse (k int PRIMARY KEY, v text, w int) WITH COMPACT STORAGE`,
    `CREATE TABLE ${ks}.bare (k int, c int, PRIMARY KEY (k, c)) WITH COMPACT STORAGE`,
    `CREATE INDEX by_element ON ${ks}.every (s)`,
    `CREATE INDEX by_whole ON ${ks}.every (full(fz))`,
    !hasSai
      ? `CREATE INDEX by_text ON ${ks}.every (a)`
      : `CREATE CUSTOM INDEX by_text ON ${ks}.every (a) USING 'StorageAttachedIndex' WITH OPTIONS = {'case_sensitive': 'false'}`,
    `CREATE MATERIALIZED VIEW ${ks}.by_v AS SELECT a, b, v FROM ${ks}."Expiring"
      WHERE a IS NOT NULL AND b IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, a, b)`,
  ]
}

/** Returns writes for about `count` rows in each of `every` and `counts`. Half of them are in one partition. */
function rowStatements(ks: string, count: number, major: number): string[] {
  const columns = columnsOf(major)
  const statements: string[] = []
  let step = 0
  const using = (): string => {
    step++
    return `USING TIMESTAMP ${1_600_000_000_000_000 + step} AND TTL ${[0, 0, 40_000, 0, 90_000][step % 5]}`
  }
  for (let c = 0; c < count; c++) {
    const k = c % 2 === 0 ? 0 : c
    const update = (set: string): number =>
      statements.push(`UPDATE ${ks}.every ${using()} SET ${set} WHERE k = ${k} AND c = ${c}`)
    const values = columns.map(([, , ordinary, unusual], at) => [ordinary, unusual, "null"][(c + at * (c % 4)) % 3])
    const names = columns.map(([name]) => name).join(", ")
    statements.push(`INSERT INTO ${ks}.every (k, c, ${names}) VALUES (${k}, ${c}, ${values.join(", ")}) ${using()}`)
    const [name, , literal] = columns[c % columns.length]!
    update(`${name} = ${literal}, ${name === "s" ? "i = 1" : `s = s + {${c}}`}`)
    update(`l = l + ['b', 'z'], m = m + {${c}: 0x00}, ad.zip = ${c}`)
    if (c % 3 === 0) update("l = ['first'] + l, ad.street = 'New'")
    if (c % 7 === 0) statements.push(`UPDATE ${ks}.every ${using()} SET st = 's${c}', sl = sl + [${c}] WHERE k = ${k}`)
    const counters = `n = n + ${c}${c % 3 === 0 ? ", o = o - 9223372036854775807" : ""}${c % 5 === 0 ? ", s = s + 1" : ""}`
    statements.push(`UPDATE ${ks}.counts SET ${counters} WHERE k = ${k} AND c = ${c}`)
  }
  return [
    ...statements,
    `INSERT INTO ${ks}.every (k, c) VALUES (-1, 0)`,
    `INSERT INTO ${ks}.every (k, st) VALUES (-2, 'only static') ${using()}`,
    `INSERT INTO ${ks}.every (k, c, i, l) VALUES (-3, blobAsInt(0x), 1, [''])  USING TIMESTAMP -5`,
    `UPDATE ${ks}.counts SET s = s + 5 WHERE k = -2`,
    `INSERT INTO ${ks}."Expiring" (a, b, v, w) VALUES (1, '', 1, 1)`,
    `INSERT INTO ${ks}."Expiring" (a, b, v) VALUES (2, 'permanent', 2) USING TTL 0`,
    `UPDATE ${ks}."Expiring" USING TTL 70000 SET w = 3 WHERE a = 2 AND b = 'permanent'`,
    `INSERT INTO ${ks}.dense (k, a, b, v) VALUES (1, 1, 1, 'full') ${using()}`,
    `INSERT INTO ${ks}.dense (k, a, v) VALUES (1, 1, 'prefix') ${using()}`,
    `INSERT INTO ${ks}.sparse (k, v) VALUES (1, 'v') ${using()}`,
    `UPDATE ${ks}.sparse ${using()} SET w = 2 WHERE k = 1`,
    `INSERT INTO ${ks}.bare (k, c) VALUES (1, 2)`,
  ]
}

export async function load(client: Client, ks: string, count: number, kind = BELVEDERE): Promise<void> {
  for (const text of [...schemaStatements(ks, kind), ...rowStatements(ks, count, kind.major)])
    await client.execute(text)
}

/** The primary key of each table, and the columns whose write times and TTLs are compared. */
function timedColumns(major: number): Readonly<Record<string, readonly [key: string, columns: readonly string[]]>> {
  const every = [["st", "text"], ["sl", "list<int>"], ...columnsOf(major)]
  const timed = every.filter(([, type]) => major >= 5 || !/^(address|(frozen<)?(list|set|map))/.test(type!))
  return {
    every: ["k, intAsBlob(c)", timed.map(([name]) => name!)],
    counts: ["k, c", []],
    '"Expiring"': ["a, b", ["v", "w"]],
    dense: ["k, a, b", ["v"]],
    sparse: ["k", ["v", "w"]],
    bare: ["k, c", []],
    by_v: ["v, a, b", []],
  }
}

/** Native values are compared as bytes, which is exact, and works for the empty values that Cassandra's JSON fails on. */
function everyValue(major: number): string {
  return [["k", "int"], ["c", "int"], ["st", "text"], ["sl", "list<int>"], ...columnsOf(major)]
    .map(([name, type], at) => `${/<|blob|address/.test(type!) ? name : `${type}AsBlob(${name})`} AS v${at}`)
    .join(", ")
}

const OTHER_QUERIES = [
  "SELECT JSON k, c FROM KS.every WHERE k = 0 AND s CONTAINS 3",
  "SELECT JSON k, c FROM KS.every WHERE k = 0 AND fz = {'a': [1, 1]}",
  "SELECT JSON KS.total(c) AS total FROM KS.every WHERE k = 0",
  "SELECT JSON table_name, column_name, kind, position, clustering_order, type FROM system_schema.columns WHERE keyspace_name = 'KS'",
  "SELECT JSON table_name, flags, comment, gc_grace_seconds, default_time_to_live, compaction, compression FROM system_schema.tables WHERE keyspace_name = 'KS'",
]

/** Throws unless both clusters have the same data. Resolves with the number of rows and of expiring cells. */
export async function assertEqualData(
  source: Client,
  target: Client,
  ks: string,
  { major, hasSai } = BELVEDERE,
): Promise<[number, number]> {
  const read = async (client: Client, text: string): Promise<string[]> => {
    const options = { fetchSize: 1_000_000, consistency: types.consistencies.one }
    // The partitioners may order partitions differently. Every row starts with its key.
    return (await client.execute(text, [], options)).rows.map((row) => JSON.stringify(row.values())).sort()
  }
  const compare = async (text: string): Promise<number> => {
    const [expected, found] = await Promise.all([read(source, text), read(target, text)])
    ok(expected.length > 0, `no rows: ${text}`)
    for (const [at, row] of expected.entries()) deepStrictEqual(found[at], row)
    deepStrictEqual(found.length, expected.length, text)
    return expected.length
  }
  let [rows, expiring] = [0, 0]
  for (const [table, [key, columns]] of Object.entries(timedColumns(major))) {
    rows += await compare(`SELECT JSON ${table === "every" ? everyValue(major) : "*"} FROM ${ks}.${table}`)
    if (columns.length === 0) continue
    const select = (call: string): string =>
      `SELECT ${key}, ${columns.map((name, at) => `${call}(${name}) AS t${at}`).join(", ")} FROM ${ks}.${table}`
    await compare(select("writetime"))
    const startMs = performance.now()
    const [expected, found] = (await Promise.all([read(source, select("ttl")), read(target, select("ttl"))])).map(
      (texts) => texts.flatMap((text) => (JSON.parse(text) as unknown[]).slice(-columns.length).flat()),
    ) as [(number | null)[], (number | null)[]]
    const toleranceSeconds = 2 + (performance.now() - startMs) / 1000
    deepStrictEqual(found.length, expected.length)
    for (const [at, ttl] of expected.entries()) {
      const isClose = ttl === null ? found[at] === null : Math.abs(ttl - found[at]!) <= toleranceSeconds
      ok(isClose, `${table}: TTL ${found[at]} instead of ${ttl}`)
      if (ttl !== null) expiring++
    }
  }
  for (const text of OTHER_QUERIES) await compare(text.replaceAll("KS", ks))
  await compare(`SELECT JSON k, c FROM ${ks}.every WHERE k = 0 AND a = '${hasSai ? "ABC" : "abc"}'`)
  return [rows, expiring]
}
