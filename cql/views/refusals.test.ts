import { expect, test } from "vitest"
import { SchemaSandbox } from "../schema/testing-schema.ts"

const sandbox = new SchemaSandbox()
sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
sandbox.run("CREATE TABLE t (k int PRIMARY KEY, s text, n int)")

function refusalOf(rest: string): string {
  try {
    sandbox.run(`CREATE MATERIALIZED VIEW v AS SELECT k,\n${rest} WITH semantics = 'sql'`)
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
