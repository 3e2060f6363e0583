// Runs a SELECT with query rewrite on and off, and compares the results.
//
// The generator's views are asynchronous, so a query can be rewritten to use them at ONE but never at QUORUM. Reading
// at QUORUM is the usual way to turn rewrite off here, because it needs no schema change. Some requests also turn off
// the query_rewrite option, so that the statement is compiled without the views.
import { isDeepStrictEqual } from "node:util"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { type Rows, Wrong, compare } from "./results.ts"
import { type Request, type RewriteCheck, literally } from "./world.ts"

/** Matches the part of a rejection that explains why each view was not used. */
const VIEW_REASONS = /\. Materialized view \S+ is not used.*/s
/** Matches rejections of queries that only a view can serve. The base table then has no result to compare with. */
const ONLY_ON_VIEWS = /^(Group by|Order by|ORDER BY|Unsupported order by)/
/** Matches the rejection of a paged ORDER BY with an IN on the view's partition key. */
const UNPAGED_ORDER = /^Cannot page queries with both ORDER BY/

/** Matches the rejection of a query that the table could answer if it had no index. */
const BESIDE_INDEX = /^Select on indexed columns and with IN clause/

/** How many SELECTs were compared, how many of them a view served, and how many of those returned rows. */
export interface RewriteCounts {
  compared: number
  rewritten: number
  withRows: number
}

export interface RewriteReader {
  /** Returns all pages of the result, or the error message if the request was rejected. */
  read(request: Request, consistency: Consistency): Promise<Rows | string>
  /** Returns how many reads these views have served. */
  readsOf(views: readonly string[]): number
  /** Waits until views and indexes are built and up to date. */
  converge(): Promise<void>
}

/**
 * Returns the result with rewrite off, and throws Wrong if the result with rewrite on differs. The replicas and the
 * views must be up to date.
 */
export async function checkRewrite(
  request: Request,
  check: RewriteCheck,
  reader: RewriteReader,
  counts: RewriteCounts,
): Promise<Rows | string> {
  const readsBefore = reader.readsOf(check.views)
  const on = await reader.read(request, CONSISTENCY.one)
  const readsAfter = reader.readsOf(check.views)

  if (check.altersViews) await setOption(check, false, reader)
  const off = await reader.read(request, CONSISTENCY.quorum)
  // A view may serve a query that the base table rejects. The expected result is then the table's with ALLOW FILTERING.
  const isRewritten = readsAfter > readsBefore
  const differs = typeof off === "string" && (typeof on !== "string" || withoutReasons(on) !== withoutReasons(off))
  const needsFiltering = differs && !request.text.endsWith(" ALLOW FILTERING")
  const filtering = needsFiltering ? { ...request, text: `${request.text} ALLOW FILTERING` } : request
  const filtered = needsFiltering ? await reader.read(filtering, CONSISTENCY.quorum) : off
  const isBesideIndex = differs && typeof filtered === "string" && BESIDE_INDEX.test(filtered)
  const expected = isBesideIndex ? await readWithoutIndexes(filtering, check, reader) : filtered
  if (check.altersViews) await setOption(check, true, reader)
  if (reader.readsOf(check.views) > readsAfter) throw new Wrong("a view was read with rewrite off")
  if (isBesideIndex && needsFiltering && isRewritten) await checkNoFilter(request, reader)

  if (differs && typeof expected === "string" && ONLY_ON_VIEWS.test(expected)) return off
  if (differs && typeof on === "string" && UNPAGED_ORDER.test(on)) return off
  counts.compared++
  if (isRewritten) counts.rewritten++
  if (isRewritten && typeof on !== "string" && on.cells.length > 0) counts.withRows++
  // A query that only a view can serve returns rows in the view's order, which also decides which rows a LIMIT keeps.
  const isRepeatable = check.isRepeatable && !request.text.includes(" LIMIT ")
  const rules =
    needsFiltering || isBesideIndex ? { ...check, partitionColumns: 0, isOrdered: false, isRepeatable } : check
  const [wanted, found] = [comparable(expected, rules), comparable(on, rules)]
  const isUnexplained = differs && !isDeepStrictEqual(wanted, found)
  const plan = isUnexplained ? await explain(request, reader) : null
  if (typeof plan === "string" && plan === on) {
    // The query has no plan. SQL rejects some constants that CQL accepts, such as the logarithm of a negative number.
    const preview = await previewOf(request, reader)
    compare("a query is rejected differently from its PREVIEW", typeof preview === "string" ? [preview] : [], [on])
  } else if (plan !== null && isMatched(plan)) {
    // Such a query follows SQL, where a sum of int values is a bigint. Only the names of its columns are CQL's.
    const preview = await previewOf(request, reader)
    const rowsOf = (answer: Rows | string): string[] =>
      comparable(answer, rules).slice(typeof answer === "string" ? 0 : 1)
    const namesOf = ([columns = ""]: string[]): string[] =>
      columns.split(" | ").map((column) => column.replace(/ \w+(<.*>)?$/, ""))
    if (typeof expected !== "string" && typeof on !== "string")
      compare("a query that matches a view has other column names", namesOf(wanted), namesOf(found))
    compare("a query that matches a view differs from its PREVIEW", rowsOf(preview), rowsOf(on))
  } else compare("the answers differ with query rewrite off and on", wanted, found)
  return off
}

function explain(request: Request, reader: RewriteReader): Promise<Rows | string> {
  return reader.read({ ...request, text: `EXPLAIN ${request.text}` }, CONSISTENCY.one)
}

function previewOf(request: Request, reader: RewriteReader): Promise<Rows | string> {
  const text = `PREVIEW ${request.text.replace(/ ALLOW FILTERING$/, "")}`
  return reader.read({ ...request, text }, CONSISTENCY.quorum)
}

/** Whether the query matches a view's definition. The plan of a lookup names the table instead. */
function isMatched(plan: Rows | string): boolean {
  if (typeof plan === "string") return false
  return plan.cells.some(
    ([item, table, text]) =>
      String(item) === "view" && table?.length === 0 && String(text).startsWith("Query rewritten"),
  )
}

/** Drops the table's indexes for the time of one read. */
async function readWithoutIndexes(
  request: Request,
  { table }: RewriteCheck,
  reader: RewriteReader,
): Promise<Rows | string> {
  const described = (await run(`DESCRIBE TABLE ${table}`, reader)).cells.map((row) => row.map(String))
  const indexes = described.filter(([, type]) => type === "index")
  for (const [, , name] of indexes) await run(`DROP INDEX ${name}`, reader)
  const answer = await reader.read(request, CONSISTENCY.quorum)
  for (const [, , , statement = ""] of indexes) await run(statement, reader)
  await reader.converge()
  return answer
}

async function checkNoFilter(request: Request, reader: RewriteReader): Promise<void> {
  const plan = await explain(request, reader)
  if (typeof plan === "string") throw new Wrong(`EXPLAIN is rejected: ${plan}`)
  if (plan.cells.some(([item]) => String(item) === "filter"))
    throw new Wrong("a view is filtered without ALLOW FILTERING")
}

async function setOption({ views }: RewriteCheck, isOn: boolean, reader: RewriteReader): Promise<void> {
  for (const view of views) await run(`ALTER MATERIALIZED VIEW ${view} WITH query_rewrite = ${isOn}`, reader)
}

async function run(text: string, reader: RewriteReader): Promise<Rows> {
  const answer = await reader.read(literally([text]), CONSISTENCY.quorum)
  if (typeof answer === "string") throw new Wrong(`${text} is rejected: ${answer}`)
  return answer
}

/** Normalises a result for comparison, by removing the differences that CQL leaves unspecified. */
function comparable(answer: Rows | string, { isRepeatable, isOrdered, partitionColumns }: RewriteCheck): string[] {
  if (typeof answer === "string") {
    // If several rows cause an error, the one that is reported depends on the scan order.
    return [isOrdered && isRepeatable ? `refused: ${withoutReasons(answer)}` : "refused"]
  }
  const [columns = "", ...rows] = answer.lines
  if (!isRepeatable) return [columns, `${answer.cells.length} rows`]
  if (isOrdered) return [columns, ...rows]
  if (partitionColumns === 0) return [columns, ...rows.toSorted()]

  // Partitions may come in any order, but the rows of each must stay together and in order.
  const partitions: string[][] = []
  let lastKey: string | null = null
  for (const cells of answer.cells) {
    const key = cells
      .slice(0, partitionColumns)
      .map((cell) => cell?.toString("hex"))
      .join()
    if (key !== lastKey) partitions.push([])
    lastKey = key
    partitions.at(-1)?.push(cells.map((cell) => cell?.toString("hex") ?? "null").join(" | "))
  }
  return [columns, ...partitions.map((partition) => partition.join("\n  ")).toSorted()]
}

function withoutReasons(refusal: string): string {
  return refusal.replace(VIEW_REASONS, "")
}
