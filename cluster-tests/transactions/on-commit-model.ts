// Views of every kind over two tables, and what they must show. Each writer owns two rows of each table, and rewrites all
// four in each version. A row of a view depends on one writer, so it tells which of that writer's versions was read.
export const WRITERS = [0, 1, 2]
export const COLUMNS = "(id int PRIMARY KEY, w int, n int, link int, x int, tags set<int>)"

type Pair = readonly [number, number]

export interface ViewKind {
  readonly name: string
  /** It has the columns w (the writer), n (the version) and x. */
  readonly query: string
  /** Names all its partitions. Without it, the view is only scanned. */
  readonly keys?: string
  readonly options?: string
  /** The values of x, from those of one writer's rows in the tables a and b. */
  values(a: Pair, b: Pair, version: number): number[]
}

const BY_WRITER = `w IN (${WRITERS.join()})`
const SUMS = "SELECT a.w, max(a.n) AS n, sum(a.x + b.x) AS x FROM a JOIN b ON a.id = b.id GROUP BY a.w"
const sum = (...values: number[]): number => values.reduce((total, value) => total + value)

export const UNSTAGED: readonly ViewKind[] = [
  {
    name: "joined",
    query: "SELECT a.w, a.n, a.x + b.x AS x FROM a JOIN b ON a.w = b.w",
    keys: BY_WRITER,
    values: (a, b) => a.flatMap((x) => b.map((y) => x + y)),
  },
  {
    name: "linked",
    query: "SELECT a.link, a.w, a.n, a.x + b.x AS x FROM a JOIN b ON a.link = b.id",
    keys: "link IN (0, 1, 2, 3, 4, 5)",
    values: (a, b, version) => a.map((x) => x + b[version % 2]!),
  },
  {
    name: "united",
    query:
      "SELECT * FROM (SELECT w, n, x, id, 1 AS side FROM a UNION ALL SELECT w, n, x, id, 2 FROM b) u PRIMARY KEY (w, n, side, id)",
    keys: BY_WRITER,
    values: (a, b) => [...a, ...b],
  },
  {
    name: "ranked",
    query: "SELECT w, n, rank() OVER (PARTITION BY w ORDER BY a.x DESC) AS x FROM a",
    keys: BY_WRITER,
    values: ([x, y]) => [1, x === y ? 1 : 2],
  },
  {
    name: "counted",
    query: "SELECT w, n, sum(x) + count(DISTINCT x) AS x FROM a GROUP BY w, n PRIMARY KEY (w, n)",
    keys: BY_WRITER,
    values: (a) => [sum(...a) + new Set(a).size],
  },
  {
    name: "unnested",
    query: "SELECT w, n, id, tag AS x FROM a, unnest(tags) AS tag WHERE w IS NOT NULL PRIMARY KEY (w, id, x)",
    keys: BY_WRITER,
    values: (a) => a.flatMap((x) => [x, -x]),
  },
  {
    name: "totalled",
    query: "SELECT w, n, sum(x) AS x FROM b GROUP BY w, n",
    options: "WITH aggregation = 'totals'",
    values: (_, b) => [sum(...b)],
  },
]

export const STAGED: readonly ViewKind[] = [
  { name: "summed", query: SUMS, keys: BY_WRITER, values: (a, b) => [sum(...a, ...b)] },
  { name: "best", query: `${SUMS} ORDER BY 3 DESC LIMIT 50`, values: (a, b) => [sum(...a, ...b)] },
  {
    name: "regrouped",
    query: "SELECT b.w, a.n, sum(a.x + b.x) AS x FROM a JOIN b ON a.link = b.id GROUP BY b.w, a.n",
    values: (a, b, version) => [sum(...a) + 2 * b[version % 2]!],
  },
]

/** The table a itself. */
export const SCANNED_TABLE: ViewKind = { name: "a", query: "", values: (a) => [...a] }

export function insertsOf(writer: number, version: number): string[] {
  return ["a", "b"].flatMap((table, side) =>
    pairOf(side, version).map((x, at) => {
      const values = [2 * writer + at, writer, version, 2 * writer + (version % 2), x, `{${x}, ${-x}}`]
      return `INSERT INTO ks.${table} (id, w, n, link, x, tags) VALUES (${values.join()});`
    }),
  )
}

/** Returns the sorted lines "n x" of one writer. */
export function linesOf(kind: ViewKind, version: number): string[] {
  return kind
    .values(pairOf(0, version), pairOf(1, version), version)
    .map((x) => `${version} ${x}`)
    .sort()
}

function pairOf(side: number, version: number): Pair {
  const base = (side === 0 ? 10 : 10_000) * version
  return [base + 1, base + (version % 3)]
}
