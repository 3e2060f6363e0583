// The JSON work for one row. Its expressions share the documents that they parse, and a budget of steps, because a row is
// computed without a pause.
//
// INVARIANT: nothing outlives the row, so the steps depend only on its values and expressions, and every node agrees on
// which rows exceed the limit. Keys are computed under it, so the costs of the steps are part of the format.
import type { JsonForm } from "../../../data/types/cql-type.ts"
import { ResultTooLargeError } from "../../errors.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import type { ViewSemantics } from "../../../data/schema/view-descriptor.ts"
import { hasCurrentPlan, isTolerant } from "../../../data/views/view-semantics.ts"
import { sqlError } from "../sql/errors.ts"

/** The semantics decide the error. Null is for expressions without `isBounded`, which have no limit. */
export type WorkLimit = ViewSemantics | null

export interface KnownDocument {
  readonly bytes: Buffer
  readonly form: JsonForm
  /** The parsed value (document.ts). */
  readonly json: object
  /** Whether `bytes` is the text that `json` is printed as. */
  readonly isPrinted: boolean
}

/** A step costs about as much as taking one element from an array. */
export const MAX_ROW_STEPS = 4_000_000
const MAX_DOCUMENTS = 16
const TOO_MUCH = `the JSON expressions of one row cannot take more than ${MAX_ROW_STEPS} steps`

/** Fails a read under 'cql'. A stage then reads again with `toleratesRowWork`. */
export class RowWorkError extends ResultTooLargeError {}

let depth = 0
let steps = 0
let limit: WorkLimit = null
let documents: KnownDocument[] = []

export function workLimitOf(table: TableSchema): WorkLimit {
  if (!hasCurrentPlan(table.descriptor)) return null
  return isTolerant(table) ? "sql" : table.semantics
}

/** Starts a row, or a part of the current one. The caller must call `endRowWork`, and must not yield before that. */
export function beginRowWork(own: WorkLimit): void {
  if (depth++ > 0) return
  steps = 0
  limit = own
}

export function endRowWork(): void {
  if (--depth > 0) return
  limit = null
  if (documents.length > 0) documents = []
}

/** Runs work that involves other rows, such as a comparison. It uses neither the current row's steps nor its documents. */
export function outsideRowWork<Result>(work: () => Result): Result {
  if (depth === 0) return work()
  const row = { depth, steps, limit, documents }
  depth = 0
  limit = null
  documents = []
  try {
    return work()
  } finally {
    depth = row.depth
    steps = row.steps
    limit = row.limit
    documents = row.documents
  }
}

export function isRowWorkSpent(): boolean {
  return limit !== null && steps > MAX_ROW_STEPS
}

/** Called before the work. Under 'cql' an ordinary failure would be a null that depends on the other selected columns. */
export function spendSteps(count: number): void {
  if (limit === null || (steps += count) <= MAX_ROW_STEPS) return
  throw limit === "sql" ? sqlError("program_limit_exceeded", TOO_MUCH) : new RowWorkError(TOO_MUCH)
}

/** Returns the row's document that `matches`, which is created if there is none. The largest documents are kept. */
export function rowDocument(matches: (known: KnownDocument) => boolean, create: () => KnownDocument): KnownDocument {
  const known = documents.find(matches)
  if (known !== undefined) return known
  const created = create()
  if (depth > 0 && documents.push(created) > MAX_DOCUMENTS)
    documents.sort((a, b) => b.bytes.length - a.bytes.length).pop()
  return created
}
