// Runs a SELECT with query rewrite on and off, and compares the answers.
//
// The generator's views are asynchronous, so they answer at ONE and never at QUORUM. That is the usual way to switch
// rewrite off here, because it costs no schema change. Some requests switch the option off as well, so that the
// statement is compiled without the views.
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { type Rows, Wrong, compare } from "./answers.ts"
import { type Request, type RewriteCheck, literally } from "./world.ts"

/** The reasons that a refusal lists for each view. */
const VIEW_REASONS = /\. Materialized view \S+ is not used.*/s
/** Refusals of what only a view can do: the table has no answer to compare with. */
const ONLY_ON_VIEWS = /^(Group by|Order by|ORDER BY|Unsupported order by)/
/** A view whose partition key has an IN cannot sort in pages. */
const UNPAGED_ORDER = /^Cannot page queries with both ORDER BY/

/** How many SELECTs were compared, how many of them a view answered, and how many of those had rows. */
export interface RewriteCounts {
  compared: number
  rewritten: number
  withRows: number
}

export interface RewriteReader {
  /** All pages, or why the request was refused. */
  read(request: Request, consistency: Consistency): Promise<Rows | string>
  /** How many reads these views have served. */
  readsOf(views: readonly string[]): number
}

/** Returns the answer with rewrite off. Throws Wrong. REQUIRES: the replicas and the views are up to date. */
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
  // A view may answer what the table refuses. The answer is then the table's with ALLOW FILTERING.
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
  // A query that only a view can answer has the view's order, which also decides between rows that tie at a LIMIT.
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

/** The lines of an answer, without what CQL leaves open. */
function comparable(answer: Rows | string, { isRepeatable, isOrdered, partitionColumns }: RewriteCheck): string[] {
  if (typeof answer === "string") {
    // Of several rows that fail, a scan meets another one first.
    return [isOrdered && isRepeatable ? `refused: ${withoutReasons(answer)}` : "refused"]
  }
  const [columns = "", ...rows] = answer.lines
  if (!isRepeatable) return [columns, `${answer.cells.length} rows`]
  if (isOrdered) return [columns, ...rows]
  if (partitionColumns === 0) return [columns, ...rows.toSorted()]

  // Partitions may come in any order, but the rows of each stay together and in their order.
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
