// The tables and named views that generated definitions select from. Changing them changes every recording.

export interface Column {
  /** As written in CQL, with quotes if it needs them. */
  readonly name: string
  readonly type: string
}

export interface Relation {
  readonly name: string
  readonly columns: readonly Column[]
  /** The names of the primary key's columns. */
  readonly key: readonly string[]
  readonly create: string
}

export const CREATE_KEYSPACE =
  "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"

export const TABLES: readonly Relation[] = [
  table("o", "id", "id int; k int; g int; v int; x double; d decimal; t text; at timestamp; tags frozen<set<int>>"),
  table("p", "id", "id int; category text; price decimal; maker int; active boolean"),
  table("c", "cid", 'cid int; name text MASKED WITH DEFAULT; w int; pay int MASKED WITH DEFAULT; "Region" text'),
  table(
    "e",
    "k, seq",
    'k int; seq int; s int STATIC; v int; t text; at timestamp; "order" bigint',
    " WITH CLUSTERING ORDER BY (seq DESC)",
  ),
  table(
    "m",
    "(a, b), n",
    "a int; b text; n int; q bigint; labels set<text>; marks list<int>; votes map<text,int>; steps frozen<list<int>>",
  ),
  table("r", "d", "d decimal; u int; note text"),
]

/** A view is listed after the views that it selects from. */
export const NAMED_VIEWS: readonly Relation[] = [
  view(
    "by_k",
    "k, id",
    "k int; id int; v int; t text",
    "SELECT k, id, v, t FROM o WHERE k IS NOT NULL AND id IS NOT NULL PRIMARY KEY (k, id)",
  ),
  view(
    "computed",
    "id",
    "id int; k int; twice int; loud text; tags frozen<set<int>>",
    "SELECT id, k, v * 2 AS twice, upper(t) AS loud, tags FROM o WHERE v > 0",
  ),
  view(
    "totals",
    "k, g",
    "k int; g int; n bigint; total int; tags frozen<set<int>>",
    "SELECT k, g, count(*) AS n, sum(v) AS total, max(tags) AS tags FROM o GROUP BY k, g",
  ),
  view("reach", "k", "k int; n bigint", "SELECT k, count(DISTINCT v) AS n FROM e GROUP BY k"),
  view(
    "sold",
    "k, id",
    "k int; id int; v int; name text; w int",
    "SELECT o.k, o.id, o.v, c.name, c.w FROM o JOIN c ON o.k = c.cid",
  ),
  view(
    "latest",
    "k, v, id",
    "k int; v int; id int; t text",
    "SELECT DISTINCT ON (k) k, v, id, t FROM o ORDER BY k, v DESC",
  ),
  view(
    "feed",
    "id, side",
    "id int; side int; v int; t text",
    "SELECT id, 1 AS side, v, t FROM o UNION ALL SELECT id, 2, maker, category FROM p",
  ),
  view("by_tag", "tag, id", "tag int; id int; v int", "SELECT tag, id, v FROM o, UNNEST(tags) AS tag"),
  view("leaders", "k, total, g", "k int; total int; g int", "SELECT k, total, g FROM totals PRIMARY KEY (k, total, g)"),
  view(
    "revenue",
    "category",
    "category text; total int",
    "SELECT p.category, sum(o.v) AS total FROM o JOIN p ON o.k = p.id GROUP BY p.category",
  ),
]

/** The named views that must exist before `text` runs, in the order of their creation. */
export function namedViewsOf(text: string): Relation[] {
  let texts = text
  const needed: Relation[] = []
  for (const each of NAMED_VIEWS.toReversed()) {
    if (!new RegExp(`(?<!VIEW )\\b${each.name}\\b`).test(texts)) continue
    needed.unshift(each)
    texts += ` ${each.create}`
  }
  return needed
}

function table(name: string, key: string, columns: string, options = ""): Relation {
  const create = `CREATE TABLE ${name} (${columns.replaceAll(";", ",")}, PRIMARY KEY (${key}))${options}`
  return relation(name, key, columns, create)
}

function view(name: string, key: string, columns: string, query: string): Relation {
  return relation(name, key, columns, `CREATE MATERIALIZED VIEW ${name} AS ${query}`)
}

function relation(name: string, key: string, columns: string, create: string): Relation {
  const listed = columns.split("; ").map((text) => {
    const [column, type, kind] = text.split(" ")
    return { name: column!, type: kind === "STATIC" ? "static" : type! }
  })
  return { name, key: key.match(/\w+/g)!, columns: listed, create }
}
