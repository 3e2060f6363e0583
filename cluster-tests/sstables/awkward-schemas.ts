// Schemas that the schema.cql of a snapshot describes wrongly or incompletely in some release of Cassandra. Each has a
// keyspace of its own with a table t. record-schemas.ts runs them, and leaves out those that a release rejects.

/** In place of a statement, flushes the keyspace. */
export const FLUSH = "FLUSH"

const TYPE = "CREATE TYPE u (a int, b text)"
const VALUE = "{a: 1, b: 'x'}"
const SASI = "'org.apache.cassandra.index.sasi.SASIIndex'"

const table = (columns: string): string => `CREATE TABLE t (id int PRIMARY KEY, ${columns})`
const insert = (columns: string, values: string, id = 1): string =>
  `INSERT INTO t (id, ${columns}) VALUES (${id}, ${values})`
const typed = (type: string, value: string): string[] => [TYPE, table(`x ${type}`), insert("x", value)]
const dropped = (type: string, value: string): string[] => [
  TYPE,
  table(`n int, x ${type}`),
  insert("n, x", `1, ${value}`),
  FLUSH,
  "ALTER TABLE t DROP x",
]
const indexed = (column: string, value: string, index: string): string[] => [
  table(`x ${column}`),
  index,
  insert("x", value),
]

const KEYS_ONLY = ["CREATE TABLE t (id int, c int, PRIMARY KEY (id, c)) WITH COMPACT STORAGE", insert("c", "1")]

export const AWKWARD_SCHEMAS: Readonly<Record<string, readonly string[]>> = {
  type_plain: typed("u", VALUE),
  type_frozen: typed("frozen<u>", VALUE),
  type_in_list: typed("list<frozen<u>>", `[${VALUE}]`),
  type_in_frozen_set: typed("frozen<set<frozen<u>>>", `{${VALUE}}`),
  type_in_map: typed("map<frozen<u>, frozen<list<frozen<u>>>>", `{${VALUE}: [${VALUE}]}`),
  type_in_tuple: typed("tuple<int, frozen<u>>", `(1, ${VALUE})`),
  type_in_vector: typed("vector<frozen<u>, 1>", `[${VALUE}]`),
  type_in_keys: [
    TYPE,
    "CREATE TYPE v (a int)",
    "CREATE TYPE w (a int)",
    "CREATE TABLE t (k frozen<u>, j frozen<list<frozen<w>>>, c frozen<v>, PRIMARY KEY ((k, j), c)) WITH CLUSTERING ORDER BY (c DESC)",
    `INSERT INTO t (k, j, c) VALUES (${VALUE}, [{a: 2}], {a: 3})`,
  ],
  type_nested: [
    "CREATE TYPE z (a int)",
    "CREATE TYPE m (l list<frozen<z>>, s frozen<set<text>>)",
    "CREATE TYPE b (m frozen<m>, t tuple<int, frozen<z>>)",
    table("x frozen<b>, y list<frozen<m>>"),
    insert("x, y", "{m: {l: [{a: 1}]}, t: (1, {a: 2})}, [{s: {'a'}}]"),
  ],
  type_nested_plain: [
    "CREATE TYPE z (a int)",
    "CREATE TYPE b (l frozen<list<frozen<z>>>, z frozen<z>, t tuple<int, int>)",
    table("x b"),
    insert("x", "{l: [{a: 1}], z: {a: 2}}"),
  ],
  type_collections: [
    "CREATE TYPE u (l list<int>, m map<int, text>)",
    table("x frozen<u>"),
    insert("x", "{l: [1], m: {1: 'a'}}"),
  ],
  type_quoted: [
    'CREATE TYPE "My Type" ("First" int, "select" text, "a""b" int)',
    'CREATE TYPE "Outer" ("In" frozen<"My Type">)',
    table('x frozen<"Outer">, y list<frozen<"My Type">>'),
    insert("x, y", `{"In": {"First": 1}}, [{"select": 'x'}]`),
  ],
  type_reserved: [
    'CREATE TYPE "order" ("from" int, "true" int)',
    table('x frozen<"order">'),
    insert("x", '{"from": 1}'),
  ],
  type_altered: [
    ...typed("list<frozen<u>>", `[${VALUE}]`),
    FLUSH,
    "ALTER TYPE u ADD c int",
    insert("x", "[{c: 3}]", 2),
    FLUSH,
    "ALTER TYPE u RENAME a TO first",
    insert("x", "[{first: 3}]", 3),
  ],
  type_altered_last: [...typed("frozen<u>", VALUE), FLUSH, "ALTER TYPE u ADD c int", "ALTER TYPE u RENAME a TO first"],
  type_of_other_table: [
    TYPE,
    table("n int, x list<frozen<u>>"),
    "CREATE TABLE other (id int PRIMARY KEY, x set<frozen<u>>)",
    insert("n", "1"),
    `INSERT INTO other (id, x) VALUES (1, {${VALUE}})`,
  ],
  type_never_written: [TYPE, table("n int, x list<frozen<u>>"), insert("n", "1")],
  type_recreated: [
    ...dropped("list<frozen<u>>", `[${VALUE}]`),
    "DROP TYPE u",
    "CREATE TYPE u (only boolean)",
    "ALTER TABLE t ADD y list<frozen<u>>",
    insert("y", "[{only: true}]", 2),
  ],
  dropped_type: dropped("u", VALUE),
  dropped_frozen_type: dropped("frozen<u>", VALUE),
  dropped_type_in_list: dropped("list<frozen<u>>", `[${VALUE}]`),
  dropped_tuple: dropped("tuple<int, text>", "(1, 'x')"),
  dropped_map: dropped("map<int, text>", "{1: 'x'}"),
  dropped_type_updated: [
    TYPE,
    table("n int, x u, z list<int>"),
    insert("n, z", "1, [1]"),
    "UPDATE t SET x.a = 1 WHERE id = 2",
    FLUSH,
    "ALTER TABLE t DROP x",
    "DROP TYPE u",
  ],
  dropped_and_added: [...dropped("list<int>", "[1]"), "ALTER TABLE t ADD x list<int>", insert("x", "[2]", 2)],
  dropped_static: [
    "CREATE TABLE t (id int, c int, s int STATIC, n int, PRIMARY KEY (id, c))",
    insert("c, s, n", "1, 2, 3"),
    FLUSH,
    "ALTER TABLE t DROP s",
  ],
  dropped_quoted: [
    table('n int, "Old One" int'),
    insert('n, "Old One"', "1, 2"),
    FLUSH,
    'ALTER TABLE t DROP "Old One"',
  ],
  index_plain: indexed("text", "'a'", "CREATE INDEX ON t (x)"),
  index_twice: [...indexed("map<int, int>", "{1: 2}", "CREATE INDEX ON t (keys(x))"), "CREATE INDEX ON t (entries(x))"],
  index_of_two_files: [...indexed("text", "'a'", "CREATE INDEX ON t (x)"), FLUSH, insert("x", "'b'", 2)],
  index_full: indexed("frozen<list<int>>", "[1]", 'CREATE INDEX "Whole" ON t (full(x))'),
  index_sasi: indexed("text", "'a'", `CREATE CUSTOM INDEX ON t (x) USING ${SASI}`),
  index_sasi_options: indexed(
    "text",
    "'a'",
    `CREATE CUSTOM INDEX ON t (x) USING ${SASI} WITH OPTIONS = {'mode': 'CONTAINS'}`,
  ),
  index_sai: indexed("text", "'a'", "CREATE INDEX ON t (x) USING 'sai' WITH OPTIONS = {'case_sensitive': 'false'}"),
  names_quoted: [
    'CREATE TABLE t ("Key" int, "table" int, "größe" int, "a""b" int, "true" int, PRIMARY KEY ("Key", "table")) WITH CLUSTERING ORDER BY ("table" DESC)',
    'INSERT INTO t ("Key", "table", "größe", "a""b", "true") VALUES (1, 2, 3, 4, 5)',
  ],
  names_reserved_later: [table("default int, unset int, mbean int"), insert("default, unset", "1, 2")],
  options: [
    `${table("x int")} WITH comment = 'it''s; WITH OPTIONS { -- a\n"comment"' AND compression = {'enabled': false} ` +
      "AND compaction = {'class': 'TimeWindowCompactionStrategy', 'compaction_window_unit': 'DAYS'} " +
      "AND caching = {'keys': 'NONE', 'rows_per_partition': '10'} AND speculative_retry = '10ms' AND cdc = false",
    insert("x", "1"),
  ],
  custom_types: [
    table("x 'org.apache.cassandra.db.marshal.DateType', y 'CompositeType(Int32Type, UTF8Type)', d duration"),
    insert("d", "1h"),
  ],
  compact_static: [`${table("x int")} WITH COMPACT STORAGE`, insert("x", "1")],
  compact_dense: [
    "CREATE TABLE t (id int, c int, x int, PRIMARY KEY (id, c)) WITH COMPACT STORAGE AND CLUSTERING ORDER BY (c DESC)",
    insert("c, x", "1, 2"),
  ],
  compact_keys: KEYS_ONLY,
  compact_keys_dropped: [...KEYS_ONLY, FLUSH, "ALTER TABLE t DROP COMPACT STORAGE", insert("c", "2")],
  compact_static_dropped: [
    `${table("x int")} WITH COMPACT STORAGE`,
    insert("x", "1"),
    FLUSH,
    "ALTER TABLE t DROP COMPACT STORAGE",
  ],
  masked: [table("x text MASKED WITH mask_inner(1, null)"), insert("x", "'secret'")],
}
