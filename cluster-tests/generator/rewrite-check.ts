// Runs a SELECT with query rewrite on and off, and compares the results.
//
// The generator's views are asynchronous, so a query can be rewritten to use them at ONE but never at QUORUM. Reading
// at QUORUM is the usual way to turn rewrite off here, because it needs no schema change. Some requests also turn off
// the query_rewrite option, so that the statement is compiled without the views.
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { type Rows, Wrong, compare } from "./results.ts"
import { type Request, type RewriteCheck, literally } from "./world.ts"

/** Matches the part of a rejection that explains why each view was not used. */
const VIEW_REASONS = /\. Materialized view \S+ is not used.*/s
/** Matches rejections of queries that only a view can serve. The base table then has no result to compare with. */
const ONLY_ON_VIEWS = /^(Group by|Order by|ORDER BY|Unsupported order by)/
/** Matches the rejection of a paged ORDER BY with an IN on the view's partition key. */
const UNPAGED_ORDER = /^Cannot page queries with both ORDER BY/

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
  const filtering = { ...request, text: `${request.text} ALLOW FILTERING` }
  const expected = needsFiltering ? await reader.read(filtering, CONSISTENCY.quorum) : off
  if (check.altersViews) await setOption(check, true, reader)
  if (reader.readsOf(check.views) > readsAfter) throw new Wrong("a view was read with rewrite off")

  if (differs && typeof expected === "string" && ONLY_ON_VIEWS.test(expected)) return off
  if (differs && typeof on === "string" && UNPAGED_ORDER.test(on)) return off
  counts.compared++
  if (isRewritten) counts.rewritten++
  if (isRewritten && typeof on !== "string" && on.cells.length > 0) counts.withRows++
  // A query that only a view can serve returns rows in the view's order, which also decides which rows a LIMIT keeps.
  const isRepeatable = check.isRepeatable && !request.text.includes(" LIMIT ")
  const rules = needsFiltering ? { ...check, partitionColumns: 0, isOrdered: false, isRepeatable } : check
  compare("the answers differ with query rewrite off and on", comparable(expected, rules), comparable(on, rules))
  return off
}

async function setOption({ views }: RewriteCheck, isOn: boolean, reader: RewriteReader): Promise<void> {
  for (const view of views) {
    const alter = literally([`ALTER MATERIALIZED VIEW ${view} WITH query_rewrite = ${isOn}`])
    const answer = await reader.read(alter, CONSISTENCY.quorum)
    if (typeof answer === "string") throw new Wrong(`query_rewrite cannot be switched: ${answer}`)
  }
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
