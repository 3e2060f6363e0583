import { beforeEach, expect, test } from "vitest"
import { lookupIn } from "../../data/views/stages.ts"
import { createViewText } from "../describe/create-text-views.ts"
import { SchemaSandbox } from "../schema/testing-schema.ts"
import { isProvablyUnique } from "./unique-keys.ts"

let sandbox: SchemaSandbox
beforeEach(() => {
  sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run(
    "CREATE TABLE o (id int PRIMARY KEY, buyer int, n int, m int, price decimal, tags set<int>, marks frozen<list<int>>)",
  )
  sandbox.run("CREATE TABLE u (uid int PRIMARY KEY, name text, city int)")
  sandbox.run("CREATE TABLE c (cid bigint PRIMARY KEY, land text)")
  sandbox.run("CREATE TABLE l (oid int, line decimal, qty int, PRIMARY KEY (oid, line))")
  sandbox.run("CREATE TABLE d (amount decimal PRIMARY KEY, label text)")
})

/** A query, then lists of columns that are unique, and lists that are not. */
const CASES = [
  ["SELECT id, n, id / 2 AS half FROM o", "id; id n", "n; half"],
  ["SELECT oid, line FROM l", "oid line", "oid; line"],
  ["SELECT oid, line FROM l WHERE line = 1", "oid", "line"],
  ["SELECT oid, line FROM l WHERE line = 1 OR line = 2", "oid line", "oid"],
  ["SELECT amount, label FROM d", "", "amount; amount label"],
  ["SELECT amount, count(*) AS k FROM d GROUP BY amount", "amount", "k"],
  ["SELECT buyer, n, min(m) AS least FROM o GROUP BY buyer, n", "buyer n", "buyer; n least"],
  ["SELECT DISTINCT buyer, n, m, price FROM o", "buyer n m price", "buyer n m; buyer n price"],
  ["SELECT count(*) AS k FROM o", "k", ""],
  ["SELECT id, uid, name FROM o JOIN u ON buyer = uid", "id", "uid name"],
  ["SELECT id, uid FROM o, u WHERE buyer = uid", "id", "uid"],
  ["SELECT id, uid FROM o LEFT JOIN u ON buyer = uid AND n > city", "id", "uid"],
  ["SELECT id, uid FROM u LEFT JOIN o ON buyer = uid", "id", "uid"],
  ["SELECT id, uid FROM o JOIN u ON n = city", "id uid", "id; uid"],
  ["SELECT id, n FROM o LEFT JOIN u ON buyer = uid AND id = 1", "id", "n"],
  ["SELECT id, label FROM o JOIN d ON price = amount", "", "id"],
  ["SELECT id, land FROM o LEFT JOIN u ON buyer = uid LEFT JOIN c ON city = cid", "id", "land"],
  ["SELECT id, line, name FROM o JOIN u ON buyer = uid LEFT JOIN l ON oid = id", "id line", "id name"],
  ["SELECT uid, name, sum(n) AS k FROM o JOIN u ON buyer = uid GROUP BY uid, name", "uid", "name k"],
  ["SELECT uid, (SELECT count(*) FROM o WHERE buyer = uid) AS k FROM u", "uid", "k"],
  ["SELECT id, buyer, row_number() OVER (PARTITION BY buyer ORDER BY n) AS r FROM o", "id; buyer r", "r; buyer"],
  ["SELECT id, buyer, rank() OVER (PARTITION BY buyer ORDER BY n) AS r FROM o", "id", "buyer r"],
  ["SELECT DISTINCT ON (buyer) buyer, n FROM o ORDER BY buyer, n", "buyer", "n"],
  ["SELECT id, 'o' AS kind FROM o UNION ALL SELECT uid, 'u' FROM u", "id kind", "id; kind"],
  ["SELECT id, 'o' AS kind FROM o UNION ALL SELECT city, 'u' FROM u", "", "id kind"],
  ["SELECT id, 'o' AS kind FROM o UNION ALL SELECT uid, 'o' FROM u", "", "id kind"],
  ["SELECT n, m FROM o UNION SELECT uid, city FROM u", "n m", "n"],
  ["SELECT id, tag FROM o, UNNEST(tags) AS tag", "id tag", "id; tag"],
  ["SELECT id, mark, at FROM o, UNNEST(marks) WITH ORDINALITY AS e(mark, at)", "id at", "id mark"],
] as const

const create = (query: string, options = ""): unknown =>
  sandbox.run(`CREATE MATERIALIZED VIEW v AS ${query} ${options}`)
const described = (): string => createViewText(sandbox.schema.table("ks", "v")!, lookupIn(sandbox.schema), false)

test.each(CASES)("%s", (query, unique, others) => {
  create(query)
  const proven = `${unique}; ${others}`
    .split("; ")
    .filter(
      (names) =>
        names !== "" && isProvablyUnique(sandbox.descriptor.keyspaces[0]!, sandbox.table("v"), names.split(" ")),
    )
  expect(proven.join("; ")).toBe(unique)
})

test.each([
  ["SELECT id, name FROM o JOIN u ON buyer = uid PRIMARY KEY (id)", ""],
  ["SELECT name FROM o LEFT JOIN u ON buyer = uid PRIMARY KEY (o.id)", ""],
  [
    "SELECT id, name, n FROM o JOIN u ON buyer = uid PRIMARY KEY (name, n, id)",
    "WITH CLUSTERING ORDER BY (n DESC, id ASC)",
  ],
  ["SELECT id, land FROM o JOIN u ON buyer = uid LEFT JOIN c ON city = cid PRIMARY KEY (id)", ""],
  ["SELECT id, line, name FROM o JOIN u ON buyer = uid LEFT JOIN l ON oid = id PRIMARY KEY (id, line)", ""],
  ["SELECT a.id, b.n FROM o a JOIN o b ON a.n = b.id PRIMARY KEY (id)", ""],
])("a join takes a unique key, and DESCRIBE recreates it: %s", (query, options) => {
  create(query, options)
  const [text, { columns, view }] = [described(), sandbox.table("v")]
  expect(view?.provenClustering).toBeDefined()
  sandbox.run("DROP MATERIALIZED VIEW v")
  sandbox.run(text)
  expect([described(), sandbox.table("v").columns]).toEqual([text, columns])
})

test.each([
  "SELECT id, name FROM o JOIN u ON n = city PRIMARY KEY (id)",
  "SELECT uid, land FROM o JOIN u ON buyer = uid JOIN c ON city = cid PRIMARY KEY (uid)",
])("a key that can repeat is refused: %s", (query) => expect(() => create(query)).toThrow(/primary key/i))
