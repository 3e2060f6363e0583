import { expect, test } from "vitest"
import { SchemaSandbox } from "../schema/testing-schema.ts"

const sandbox = new SchemaSandbox()
sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
sandbox.run("CREATE TABLE t (k int PRIMARY KEY, s text, n int)")

function refusalOf(rest: string): string {
  try {
    sandbox.run(`CREATE MATERIALIZED VIEW v AS SELECT k,\n${rest}`)
    return "accepted"
  } catch (error) {
    return (error as Error).message
  }
}

// The mark » stands before the place that the message must give.
test.each([
  ["»XMLELEMENT(NAME a, s) FROM t", "XML"],
  ["s::»xml FROM t", "Cannot cast to xml"],
  ["s::»public.rating FROM t", "Cannot cast to public.rating"],
  ["s »@@ 'a' FROM t", "full-text search"],
  ["length(»to_tsvector(s)) FROM t", "full-text search"],
  ["»int4range(k, n) FROM t", "ranges"],
  ["s »<-> s FROM t", "geometry"],
  ["»jsonb_path_query_first(s, '$') FROM t", "jsonpath"],
  ['s COLLATE "C", s »COLLATE "en_US" FROM t', "COLLATE"],
  ["s »^@ 'a' FROM t", "the operator ^@"],
  ["s »~>=~ 'a' FROM t", "the operator ~>=~"],
  ["s »OPERATOR(public.=) 'a' FROM t", "OPERATOR"],
  ["n »-> 'a' FROM t", "The operator ->"],
  ["1 + »soundex(s) AS x FROM t", "soundex"],
  ["»my_total(n) AS x FROM t GROUP BY k", "my_total"],
  ["»my_total(n) OVER () AS x FROM t", "my_total"],
  ["n FROM t WHERE s = »soundex('a')", "soundex"],
  ["»public.slug(s) AS x FROM t", "user-defined"],
  ["»uuid() AS x FROM t", "non-deterministic"],
  ["»cardinality(n) AS x FROM t", "cardinality"],
  ["n::»uuid AS x FROM t", "cannot be cast"],
  ["CASE WHEN true »1 END FROM t", "unexpected '1'"],
  ["n »\\ 2 FROM t", "the character \\"],
])("%s is refused with its name and position", (marked, name) => {
  const message = refusalOf(marked.replace("»", ""))
  expect(message).toMatch(new RegExp(`^(?!line ).* line 2:${marked.indexOf("»")}\\b`))
  expect(message).toContain(name)
})

// Each has a valid use of the same function, cast or operator before the invalid one.
test.each([
  "lower(s) AS x, »lower(n) AS y FROM t",
  "lower(»lower(n)) FROM t",
  "lower(»lower(1)) FROM t",
  "s::uuid AS x, n::»uuid AS y FROM t",
  "s::jsonb -> 'a' AS x, n »-> 'a' AS y FROM t",
  "blobasint(0x00000001) AS x, »blobasint(0x01) AS y FROM t",
  "sum(n) AS x, »sum(s) AS y FROM t GROUP BY k",
  "sum(n) + »sum(DISTINCT s) FROM t GROUP BY k",
  "sum(n) AS x FROM t GROUP BY k HAVING x > 0 OR »sum(s) > 0",
  "sum(n) OVER () AS x, »sum(s) OVER () AS y FROM t",
  "rank() OVER (ORDER BY n) AS x, »rank() AS y FROM t",
  "lag(n) OVER (ORDER BY n) AS x, »lag() OVER (ORDER BY n) AS y FROM t",
  "lower(s) FROM t WHERE »lower(n) = 'a'",
  "lower(s) FROM t WHERE s = »lower(1)",
  "lower(s) FROM t JOIN (SELECT n AS m FROM t) u ON s = »lower(m)",
  "lower(s) FROM t UNION ALL SELECT k, »lower(s) FROM (SELECT k, n AS s FROM t) u",
  "sum(x) FROM (SELECT k, »sum(s) AS x FROM t GROUP BY k) u GROUP BY k",
  "string_agg(s, ',') AS x, »string_agg(n, ',') AS y FROM (SELECT * FROM t ORDER BY n) u GROUP BY k",
  "generate_series(n, 1) AS x, »generate_series(s, 1) AS y FROM t",
  "to_timestamp(n) < now() AS x, »now() AS y FROM t",
  "s, to_timestamp(n) AT TIME ZONE »s AS x FROM t",
])("%s is refused at the invalid use", (marked) => {
  expect(refusalOf(marked.replace("»", ""))).toContain(`(at line 2:${marked.indexOf("»")})`)
})

test.each([
  "»x FROM t",
  "»t.x FROM t",
  "n FROM t WHERE »x = 1",
  "n FROM t WHERE n > 0 AND 1 < »x",
  "n FROM t WHERE n::text = 'x' AND »x IS NOT NULL",
  "count(*) FROM t GROUP BY k, »x",
  "count(*) FROM t WHERE »x = 1 GROUP BY k PRIMARY KEY (k)",
  "sum(»x) FROM t GROUP BY k",
  "sum(n) FROM t GROUP BY k HAVING »x > 0",
  "n FROM t ORDER BY »x LIMIT 1",
  "rank() OVER (ORDER BY »x) AS r FROM t",
  "m FROM (SELECT k, n AS m FROM t) u WHERE »n = 1",
  "m FROM t JOIN (SELECT n AS m FROM t) u ON n = »u.x",
  "a.n FROM t a JOIN t b USING (k) WHERE »b.x = 1",
  "n FROM t WHERE EXISTS (SELECT 1 FROM t u WHERE »x = t.n)",
])("the unknown column in %s has its position", (marked) => {
  expect(refusalOf(marked.replace("»", ""))).toMatch(
    new RegExp(`^Undefined column .*\\(at line 2:${marked.indexOf("»")}\\)`),
  )
})

test.each(["a.k = »b.x", "a.k = b.k WHERE »b.x = 1", "a.k = b.k GROUP BY a.k, »b.x"])(
  "so has that of a join ON %s in CQL's grammar",
  (marked) => {
    const create = `CREATE MATERIALIZED VIEW v AS SELECT a.k FROM t a JOIN t b ON\n${marked.replace("»", "")} PRIMARY KEY (k)`
    expect(() => sandbox.run(create)).toThrow(`(at line 2:${marked.indexOf("»")})`)
  },
)

test("an unknown column keeps Cassandra's text in Cassandra's syntax", () => {
  expect(refusalOf("x FROM t WHERE k IS NOT NULL PRIMARY KEY (k)")).toBe("Undefined column name x in table ks.t")
})

test("a position counts the lines of the statement", () => {
  expect(refusalOf("lower(s) AS x,\n lower(n) AS y FROM t")).toContain("(at line 3:1)")
})
