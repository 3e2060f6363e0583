// Translates schema rows in the form that Cassandra 3.11 and ScyllaDB give them. The rows are written for this test.
import { expect, test } from "vitest"
import { ERROR_CODE } from "../../cql/errors.ts"
import { DIALECTS } from "../../data/schema/dialect.ts"
import { ServerError } from "../client/response.ts"
import { type Creation, baseCreations, derivedCreations } from "./create-statements.ts"
import { readDialectFeatures } from "./dialect-features.ts"
import { readKeyspace } from "./read-schema.ts"
import { fitReplication } from "./replication.ts"
import { Reader } from "./session.ts"
import { translateOptions } from "./table-options.ts"

const UNUSED = { host: "127.0.0.1", port: 0, connectTimeoutMs: 1, requestTimeoutMs: 1 }
const SIMPLE = { class: "org.apache.cassandra.locator.SimpleStrategy", replication_factor: "1" }

/** A server without DESCRIBE, virtual tables or column masks. */
class OldServer extends Reader {
  readonly #tables: Readonly<Record<string, readonly object[]>>

  constructor(tables: Readonly<Record<string, readonly object[]>>) {
    super("source", UNUSED, 1)
    const keyspaces = [{ replication: SIMPLE, durable_writes: true }]
    this.#tables = { keyspaces, types: [], functions: [], aggregates: [], indexes: [], views: [], ...tables }
  }
  override async objects<T>(text: string): Promise<T[]> {
    return (this.#tables[/^SELECT \* FROM system_schema\.(\w+)/.exec(text)?.[1] ?? ""] ?? (await this.prepare())) as T[]
  }
  override prepare(): Promise<never> {
    return Promise.reject(new ServerError(ERROR_CODE.invalid, "unconfigured table", Buffer.alloc(0)))
  }
}

function column(table: string, name: string, kind: string, type = "int"): object {
  const position = kind === "partition_key" || kind === "clustering" ? 0 : -1
  return { table_name: table, column_name: name, kind, position, clustering_order: "none", type }
}

async function creations(tables: Readonly<Record<string, readonly object[]>>): Promise<Creation[]> {
  const keyspace = (await readKeyspace(new OldServer(tables), "old"))!
  return [...baseCreations(keyspace, new Map([["dc", 1]]), undefined), ...derivedCreations(keyspace)].slice(1)
}

test("the default options of Cassandra 3.11 are kept, except for one that no longer exists", () => {
  const { clauses, notes } = translateOptions({
    table_name: "t",
    bloom_filter_fp_chance: 0.01,
    caching: { keys: "ALL", rows_per_partition: "NONE" },
    cdc: null,
    comment: "",
    compaction: { class: "org.apache.cassandra.db.compaction.SizeTieredCompactionStrategy", max_threshold: "32" },
    compression: { chunk_length_in_kb: "64", class: "org.apache.cassandra.io.compress.LZ4Compressor" },
    crc_check_chance: 1,
    dclocal_read_repair_chance: 0.1,
    default_time_to_live: 0,
    extensions: {},
    gc_grace_seconds: 864_000,
    max_index_interval: 2048,
    memtable_flush_period_in_ms: 0,
    min_index_interval: 128,
    read_repair_chance: 0,
    speculative_retry: "99PERCENTILE",
  })
  expect(notes).toEqual(["dropped dclocal_read_repair_chance = 0.1"])
  expect(clauses).toHaveLength(12)
  expect(clauses).toContain("speculative_retry = '99PERCENTILE'")
})

test("the options of ScyllaDB and removed classes are translated or reported", () => {
  expect(
    translateOptions({
      caching: { enabled: "true", keys: "ALL", rows_per_partition: "ALL" },
      compaction: { base_time_seconds: "60", class: "DateTieredCompactionStrategy", min_threshold: "3" },
      compression: { chunk_length_kb: "4", sstable_compression: "org.apache.cassandra.io.compress.LZ4Compressor" },
      extensions: { tombstone_gc: "0x00" },
      max_index_interval: 64,
      memtable: "trie",
      min_index_interval: 32,
    }),
  ).toEqual({
    clauses: [
      "caching = {'keys': 'ALL', 'rows_per_partition': 'ALL'}",
      "compaction = {'class': 'TimeWindowCompactionStrategy', 'min_threshold': '3'}",
      "compression = {'chunk_length_in_kb': '4', 'class': 'org.apache.cassandra.io.compress.LZ4Compressor'}",
      "min_index_interval = 32",
      "max_index_interval = 64",
    ],
    notes: [
      "replaced DateTieredCompactionStrategy with TimeWindowCompactionStrategy",
      "dropped 'base_time_seconds': '60' from compaction",
      "dropped the extension 'tombstone_gc'",
      "dropped memtable = 'trie'",
    ],
  })
  expect(translateOptions({ compaction: { class: "com.example.Own" }, compression: {} })).toEqual({
    clauses: ["compression = {'enabled': 'false'}"],
    notes: ["dropped compaction = {'class': 'com.example.Own'}"],
  })
})

test("hidden columns of compact tables and ScyllaDB's own tables and views are left out", async () => {
  const made = await creations({
    tables: [
      { table_name: "t", flags: null },
      { table_name: "t_scylla_cdc_log", flags: ["compound"] },
    ],
    columns: [
      column("t", "column1", "clustering", "text"),
      column("t", "k", "partition_key"),
      column("t", "v", "static"),
      column("t", "value", "regular", "blob"),
      column("t_scylla_cdc_log", "cdc$stream_id", "partition_key", "blob"),
    ],
    indexes: [{ table_name: "t", index_name: "i", kind: "COMPOSITES", options: { target: '{"pk":["k"],"ck":["v"]}' } }],
    views: [{ view_name: "i_index", base_table_name: "t" }],
  })
  expect(made.map(({ text }) => text)).toEqual([
    'CREATE TABLE IF NOT EXISTS "old"."t" ("k" int, "v" int, PRIMARY KEY (("k"))) WITH COMPACT STORAGE',
    'CREATE INDEX IF NOT EXISTS "i" ON "old"."t" ("v")',
  ])
})

test.each([
  ["keys(s)", '(values("s"))'],
  ["keys(m)", '(keys("m"))'],
  ["entries(m)", '(entries("m"))'],
  ["f", '(full("f"))'],
  ["full(f)", '(full("f"))'],
  ["values(f)", '(values("f"))'],
  ["u", '("u")'],
  ['"A ""b"""', '("A ""b""")'],
  ['A "b"', '("A ""b""")'],
  ['{"pk":["k"],"ck":["f"]}', '(("k"), full("f"))'],
  ['{"pk":["k"],"ck":["full(f)"]}', '(("k"), full("f"))'],
  ['{"tc":"e","pk":["k"],"fc":["u"]}', '("e")'],
])("the stored index target %s becomes %s", async (target, expected) => {
  const types = {
    s: "set<int>",
    m: "map<int, int>",
    f: "frozen<set<int>>",
    u: "frozen<settings>",
    'A "b"': "int",
    e: "vector<float, 2>",
  }
  const custom = target.includes("tc")
    ? { class_name: "vector_index", similarity_function: "EUCLIDEAN", search_beam_width: "9" }
    : {}
  const server = new OldServer({
    tables: [{ table_name: "t" }],
    columns: Object.entries(types).map(([name, type]) => column("t", name, "regular", type)),
    indexes: [{ table_name: "t", index_name: "i", options: { target, ...custom } }],
  })
  const [index] = derivedCreations((await readKeyspace(server, "old"))!, DIALECTS.scylla)
  const using = ` USING 'StorageAttachedIndex' WITH OPTIONS = {'similarity_function': 'EUCLIDEAN'}`
  expect(index!.text.split(' ON "old"."t" ')[1]).toBe("class_name" in custom ? expected + using : expected)
  expect(index!.notes).toHaveLength("class_name" in custom ? 3 : 0)
})

test("the options in ScyllaDB's extensions are kept or reported, without DESCRIBE", async () => {
  const hex = (text: string): string =>
    Buffer.from([text.length, 0, 0, 0]).toString("hex") + Buffer.from(text).toString("hex")
  const map = (key: string, value: string): string => `0x01000000${hex(key)}${hex(value)}`
  const view = (value: string): object => ({
    view_name: "v",
    extensions: { scylla_tags: map("system:synchronous_view_updates", value) },
  })
  expect(translateOptions({ ...view("true") })).toEqual({ clauses: ["synchronous_updates = true"], notes: [] })
  expect(translateOptions({ ...view("false") })).toEqual({ clauses: [], notes: [] })
  const extensions = {
    cdc: map("enabled", "true"),
    paxos_grace_seconds: "0x2c010000",
    scylla_tags: map("system:ttl_attribute", "expires"),
    tombstone_gc: map("mode", "repair"),
  }
  expect(translateOptions({ extensions }).notes).toEqual([
    "dropped the extension 'cdc'",
    "dropped the per-row TTL: expires no longer makes rows expire",
  ])
  const server = new OldServer({ tables: [{ table_name: "t", extensions }], columns: [] })
  const features = await readDialectFeatures(server, (await readKeyspace(server, "old"))!)
  expect(features.map(({ text }) => text)).toEqual([
    'ALTER TABLE "old"."t" WITH paxos_grace_seconds = 300',
    `ALTER TABLE "old"."t" WITH tombstone_gc = {'mode': 'repair'}`,
  ])
})

test.each([
  [{ east: "3", west: "2" }, undefined, { a: "3", b: "2" }],
  [{ a: "2", west: "3" }, undefined, { a: "2" }],
  [{ a: "3/1", b: "3" }, undefined, { a: "3", b: "2" }],
  [{ a: "1" }, 4, { a: "4" }],
])("the replication %j is fitted to the target's data centres", (factors, factor, expected) => {
  const dataCenters = new Map(Object.entries({ a: 5, b: 2 }))
  const { replication, note } = fitReplication({ class: "NetworkTopologyStrategy", ...factors }, dataCenters, factor)
  expect(replication).toEqual({ class: "NetworkTopologyStrategy", ...expected })
  expect(note).toContain("replaced the replication")
})

test("the source's connection refuses anything but reads", async () => {
  const source = new Reader("source", UNUSED, 1)
  await expect(source.objects("TRUNCATE ks.t")).rejects.toThrow("not a read")
  await expect(source.prepare("DROP TABLE ks.t")).rejects.toThrow("not a read")
  await expect(source.select("DELETE FROM ks.t WHERE k = 1", {})).rejects.toThrow("not a read")
})

test("Cassandra 6's dictionary compression becomes Zstandard, not the default", () => {
  const compression = { class: "org.apache.cassandra.io.compress.ZstdDictionaryCompressor", compression_level: "5" }
  expect(translateOptions({ compression })).toEqual({
    clauses: ["compression = {'class': 'ZstdCompressor', 'compression_level': '5'}"],
    notes: ["replaced ZstdDictionaryCompressor with ZstdCompressor"],
  })
})

test("views get no semantics, and lose the option semantics = 'cql'", async () => {
  const view = { view_name: "v", base_table_name: "t", include_all_columns: true, where_clause: "k IS NOT NULL" }
  const server = new OldServer({ tables: [], views: [view], columns: [column("v", "k", "partition_key")] })
  const keyspace = (await readKeyspace(server, "old"))!
  const kept = ["comment = 'x AND semantics = ''cql''';", "comment = ''\n    AND semantics = 'sql';"]
  const describedViews = [...kept, "comment = ''\n    AND semantics = 'cql';"].map((options) => ({
    name: "v",
    create_statement: `CREATE MATERIALIZED VIEW old.v AS SELECT * FROM t WITH ${options}`,
  }))
  const creations = [keyspace, { ...keyspace, describedViews }].flatMap((each) => derivedCreations(each))
  expect(creations.map(({ text }) => text.split(" WITH ")[1])).toEqual([undefined, ...kept, "comment = '';"])
})
