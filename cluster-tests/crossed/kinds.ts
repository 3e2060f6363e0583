// The rows of the crossed test: one table or view of every kind. To add a kind, add an element to KINDS.

export interface Kind {
  readonly name: string
  readonly type: "TABLE" | "MATERIALIZED VIEW"
  readonly create: readonly string[]
  /** The statements that fill a table, or bring a view up to date. */
  readonly fill: readonly string[]
  /** The tables that a view derives from. Every table has rows with the partition key 1, which reach all its views. */
  readonly from: readonly string[]
  /** The result of SELECT * as CSV: the header, and then the sorted rows. */
  readonly csv: readonly string[]
}

export const KEYSPACE = "crossed"
const CLASSIC = "SELECT id, shop FROM sales WHERE shop IS NOT NULL AND id IS NOT NULL PRIMARY KEY (shop, id)"
const JOINED = "SELECT s.id, h.region FROM sales s JOIN shops h ON s.shop = h.id"
const TOTALS = "WITH aggregation = 'totals'"
const HOURLY = "SELECT id, date_trunc('hour', at) AS hour, max(v) AS v FROM timed GROUP BY 1, 2"
/** Stands for its midnight, which each tool prints in another way. */
export const DAY = "2024-01-01"

/** Each follows those that it selects from. */
export const KINDS: readonly Kind[] = [
  table(
    "sales",
    "(id int PRIMARY KEY, shop int, amount int, paid int)",
    "id,amount,paid,shop 1,10,,1 2,20,5,1 3,40,,2",
  ),
  table("shops", "(id int PRIMARY KEY, region int)", "id,region 1,7 2,7"),
  table("wide", "(id int, at int, v int, PRIMARY KEY (id, at))", "id,at,v 1,1,5 1,2,6"),
  table("tagged", "(id int PRIMARY KEY, tags set<int>)", "id,tags 1,{4}"),
  table("indexed", "(id int PRIMARY KEY, a int, b int)", "id,a,b 1,2,3", [
    "CREATE INDEX indexed_a ON indexed (a)",
    "CREATE INDEX indexed_b ON indexed (b) USING 'sai'",
  ]),
  {
    ...table("counters", "(id int PRIMARY KEY, n counter)", "id,n 1,3"),
    fill: ["UPDATE counters SET n = n + 3 WHERE id = 1"],
  },
  table("captured", "(id int PRIMARY KEY, v int) WITH cdc = true", "id,v 1,2"),
  table("masked", "(id int PRIMARY KEY, v int MASKED WITH DEFAULT)", "id,v 1,2"),
  table(
    "transactional",
    "(id int PRIMARY KEY, g int) WITH transactional_mode = 'full' AND serial_scans = true",
    "id,g 1,8 2,8",
  ),
  table("converted", "(id int PRIMARY KEY, g int)", "id,g 1,8", [
    "ALTER TABLE converted WITH transactional_mode = 'full'",
  ]),
  table("timed", "(id int, at timestamp, v int, PRIMARY KEY (id, at))", `id,at,v 1,${DAY},5`),
  ...["history", "copied_history"].map((name) => ({
    ...table(name, "(id int, hour timestamp, v int, PRIMARY KEY (id, hour))", `id,hour,v 1,${DAY},5`),
    fill: [],
  })),

  view("classic", CLASSIC, "shop,id 1,1 1,2 2,3"),
  view("filtered", `SELECT id FROM sales WHERE amount > 5 PRIMARY KEY (id)`, "id 1 2 3"),
  view("plain_sql", `${CLASSIC} WITH semantics = 'sql'`, "id,shop 1,1 2,1 3,2"),
  view("synchronous", `${CLASSIC} WITH synchronous_updates = true`, "id,shop 1,1 2,1 3,2"),
  {
    ...view("refreshed", `${CLASSIC} WITH refresh = 'on_demand'`, "id,shop 1,1 2,1 3,2"),
    fill: ["REFRESH MATERIALIZED VIEW refreshed"],
  },
  view(
    "computed",
    "SELECT id, amount * 2 AS amount FROM sales WHERE amount IS NOT NULL PRIMARY KEY (amount, id)",
    "id,amount 1,20 2,40 3,80",
  ),
  view("null_filter", "SELECT id FROM sales WHERE paid IS NULL", "id 1 3"),
  view("whole", "SELECT sum(amount) AS total, count(DISTINCT shop) AS shops FROM sales", "total,shops 70,2"),
  view("null_group", "SELECT paid, count(*) AS n FROM sales GROUP BY paid", "paid,n ,2 5,1"),
  view("staged", "SELECT nullif(coalesce(shop, 0), 0) AS shop, count(*) AS n FROM sales GROUP BY 1", "shop,n 1,2 2,1"),
  view(
    "descending",
    "SELECT id, paid FROM sales PRIMARY KEY (id, paid) WITH CLUSTERING ORDER BY (paid DESC)",
    "id,paid 1, 2,5 3,",
  ),
  view("joined", JOINED, "id,region 1,7 2,7 3,7"),
  view(
    "rekeyed",
    "SELECT s.id, h.region FROM sales s JOIN shops h ON s.shop = h.id PRIMARY KEY (id)",
    "id,region 1,7 2,7 3,7",
  ),
  view(
    "regrouped",
    "SELECT h.region, avg(s.amount)::int AS mean FROM shops h JOIN sales s ON s.shop = h.id GROUP BY h.region",
    "region,mean 7,23",
  ),
  view("totalled", `SELECT paid, count(*) AS n FROM sales GROUP BY paid ${TOTALS}`, "paid,n ,2 5,1"),
  view(
    "joined_totals",
    `SELECT h.region, sum(s.amount) AS total FROM shops h JOIN sales s ON s.shop = h.id GROUP BY h.region ${TOTALS}`,
    "region,total 7,70",
  ),
  view("united", "SELECT id FROM sales WHERE amount < 20 UNION ALL SELECT id FROM shops", "id 1 1 2"),
  view("subquery", "SELECT id FROM shops WHERE id IN (SELECT shop FROM sales WHERE amount < 20)", "id 1"),
  view("distinct_on", "SELECT DISTINCT ON (id) id, at FROM wide ORDER BY id, at DESC", "id,at 1,2"),
  view(
    "ranked",
    "SELECT id, rank() OVER (PARTITION BY shop ORDER BY amount) AS place FROM sales",
    "id,place 1,1 2,2 3,1",
  ),
  view("unnested", "SELECT tag, id FROM tagged, UNNEST(tags) AS tag", "tag,id 4,1"),
  view(
    "subtotals",
    "SELECT grouping(shop, paid) AS level, sum(amount) AS total FROM sales GROUP BY ROLLUP (shop, paid)",
    "level,total 0,10 0,20 0,40 1,30 1,40 3,70",
  ),
  view(
    "expanded",
    `SELECT to_jsonb(shops) ->> 'id' AS id, date_part('hour', to_timestamp(n) AT TIME ZONE 'Asia/Tokyo')::int AS h FROM shops, generate_series(1, id) n`,
    "id,h 1,9 2,9 2,9",
  ),
  { ...view("on_view", "SELECT n, count(*) AS c FROM staged GROUP BY n", "n,c 1,1 2,1"), from: ["sales"] },
  {
    ...view("with_index", JOINED, "id,region 1,7 2,7 3,7"),
    create: [`CREATE MATERIALIZED VIEW with_index AS ${JOINED}`, "CREATE UNIQUE INDEX ON with_index (id)"],
  },
  {
    ...view("versioned", `${JOINED} WITH refresh = 'on_demand'`, "id,region 1,7 2,7 3,7"),
    fill: ["REFRESH MATERIALIZED VIEW versioned"],
  },
  view("filling", `${HOURLY} WITH fills = {'table': 'history', 'until': '36500d'}`, `id,hour,v 1,${DAY},5`),
  view(
    "filling_entries",
    `${HOURLY} WITH fills = {'table': 'copied_history', 'until': '36500d'} AND aggregation = 'entries'`,
    `id,hour,v 1,${DAY},5`,
  ),
  view("on_masked", "SELECT v, id FROM masked WITH security = 'definer'", "v,id 2,1"),
  view(
    "atomic",
    "SELECT g, count(*) AS n FROM transactional WHERE g IS NOT NULL GROUP BY g WITH synchronous_updates = true",
    "g,n 8,2",
  ),
  view(
    "atomic_stages",
    "SELECT n, count(*) AS c FROM (SELECT g, count(*) AS n FROM transactional GROUP BY g) s GROUP BY n WITH synchronous_updates = true",
    "n,c 2,1",
  ),
]

export const TABLES = KINDS.filter(({ type }) => type === "TABLE")
export const VIEWS = KINDS.filter(({ type }) => type !== "TABLE")

/** Such a view stores no copy of its tables' rows. */
export function storesNoRows({ name, create }: Kind): boolean {
  return name === "filling" || create.some((statement) => statement.endsWith(TOTALS))
}

export function script(statements: readonly string[]): string {
  return statements.map((statement) => `${statement};\n`).join("")
}

export const CREATE = script([
  `CREATE KEYSPACE ${KEYSPACE} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}`,
  `USE ${KEYSPACE}`,
  ...KINDS.flatMap(({ create }) => create),
])
export const CATCH_UP = script([`USE ${KEYSPACE}`, ...VIEWS.flatMap(({ fill }) => fill)])
export const FILL = script([`USE ${KEYSPACE}`, ...KINDS.flatMap(({ fill }) => fill)])

export async function ofEach<T>(read: (kind: Kind) => Promise<T> | T, kinds = KINDS): Promise<Record<string, T>> {
  const results: Record<string, T> = {}
  for (const kind of kinds) results[kind.name] = await read(kind)
  return results
}

function table(name: string, definition: string, lines: string, indexes: readonly string[] = []): Kind {
  const csv = lines.split(" ")
  const values = (row: string): string => row.replace(",,", ",null,").replace(DAY, `'${DAY}T00:00Z'`)
  const fill = csv.slice(1).map((row) => `INSERT INTO ${name} (${csv[0]}) VALUES (${values(row)})`)
  return { name, type: "TABLE", create: [`CREATE TABLE ${name} ${definition}`, ...indexes], fill, from: [], csv }
}

function view(name: string, query: string, lines: string): Kind {
  return {
    name,
    type: "MATERIALIZED VIEW",
    create: [`CREATE MATERIALIZED VIEW ${name} AS ${query}`],
    fill: [`WAIT FOR VIEW ${name}`],
    from: query.match(/(?<=(FROM|JOIN) )\w+/g) ?? [],
    csv: lines.split(" "),
  }
}
