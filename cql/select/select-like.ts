// LIKE: what a pattern asks for, which SASI index serves it, and whether a value is like it.
//
// 1. `%` at either end stands for anything, and nowhere else. What is between is analyzed as the index's values are.
// 2. A value is like the pattern when each of the pattern's terms is found among the value's. A pattern without terms (marks,
//    words that are left out) finds nothing.
// 3. The longest term is looked up, the others are compared.
import { Buffer } from "../../runtime/pure.ts"
import { LONG_TERMS, PARTS, KNOWN_TERMS, isLongTerm, partPrefix, termPrefix } from "../../data/index-table.ts"
import type { ClusteringSlice, IndexSearch } from "../../data/read-command.ts"
import { type LikeForm, PART_BYTES, isLike, sasiTerms, servesLike } from "../../data/sasi-index.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"
import { InvalidRequestError } from "../errors.ts"
import type { Relation } from "../language/ast-relations.ts"
import type { BoundValues } from "../request.ts"
import { compileTerm } from "../terms/compile-term.ts"
import { type TermContext, UNSET, columnReceiver } from "../terms/term.ts"
import { termText } from "../terms/term-text.ts"
import { type LikeRestriction, type SasiIndexSchema, checkRestrictable, columnNamed } from "./select-restriction.ts"

interface BoundPattern {
  readonly index: SasiIndexSchema
  readonly form: LikeForm
  readonly terms: readonly Buffer[]
}

const PERCENT = 0x25
/** Every term is compared with every term of every row: a pattern of very many would hold up the node. */
const MAX_TERMS = 100
const MAX_PATTERN_BYTES = 65_535
const WORDING: Readonly<Record<LikeForm, string>> = {
  matches: "'<term>'",
  prefix: "'<term>%'",
  suffix: "'%<term>'",
  contains: "'%<term>%'",
}

/** `forWrite`: indexes serve reads only. */
export function compileLike(
  table: TableSchema,
  relation: Extract<Relation, { kind: "like" }>,
  context: TermContext,
  forWrite: boolean,
): LikeRestriction {
  const column = columnNamed(table, relation.column)
  checkRestrictable(column, "LIKE")
  const pattern = compileTerm(relation.value, columnReceiver(table, column), context)
  const indexes = forWrite
    ? []
    : table.indexes.filter(
        (index): index is SasiIndexSchema => index.column === column && index.sasi?.isLiteral === true,
      )
  if (indexes.length === 0) {
    throw new InvalidRequestError(
      `LIKE restriction is only supported on properly indexed columns. ${column.name} LIKE ${termText(relation.value)} is not valid.`,
    )
  }
  return { kind: "like", columns: [column], pattern, indexes }
}

/** Throws InvalidRequestError when no index of the column is for patterns of this form. */
function bindPattern({ columns, pattern, indexes }: LikeRestriction, values: BoundValues): BoundPattern {
  const { name, type } = columns[0] as ColumnSchema
  const given = pattern.value(values)
  if (given === null) throw new InvalidRequestError(`Unsupported null value for column ${name}`)
  const { form, text } = formOf(given === UNSET ? Buffer.alloc(0) : given)
  if (text.length === 0) throw new InvalidRequestError("LIKE value can't be empty.")
  const index = indexes.find(({ sasi }) => servesLike(sasi, form))
  if (index === undefined) {
    const shown = text.toString(
      type.kind === "native" && (type.name === "text" || type.name === "ascii") ? "utf8" : "hex",
    )
    throw new InvalidRequestError(
      `${name} LIKE ${WORDING[form]} ${shown} is only supported on properly indexed columns`,
    )
  }
  if (text.length > MAX_PATTERN_BYTES)
    throw new InvalidRequestError(`LIKE value is longer than ${MAX_PATTERN_BYTES} bytes`)
  // Copies: bound values go away with the request's buffer.
  const terms = sasiTerms(index.sasi, text).map((term) => Buffer.from(term))
  if (terms.length > MAX_TERMS) throw new InvalidRequestError(`LIKE value has more than ${MAX_TERMS} terms`)
  return { index, form, terms }
}

function formOf(pattern: Buffer): { readonly form: LikeForm; readonly text: Buffer } {
  const isOpenBefore = pattern[0] === PERCENT
  const isOpenBehind = pattern.at(-1) === PERCENT
  const text = pattern.subarray(isOpenBefore ? 1 : 0, isOpenBehind ? Math.max(pattern.length - 1, 1) : pattern.length)
  if (isOpenBefore) return { form: isOpenBehind ? "contains" : "suffix", text }
  return { form: isOpenBehind ? "prefix" : "matches", text }
}

/** Tells whether a value is like the pattern. */
export function likeTest(restriction: LikeRestriction, values: BoundValues): (value: Uint8Array) => boolean {
  const { index, form, terms } = bindPattern(restriction, values)
  if (terms.length === 0) return () => false
  return (value) => {
    const found = sasiTerms(index.sasi, value).map(bufferOf)
    return terms.every((wanted) => found.some((term) => isLike(form, term, wanted)))
  }
}

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

/** Undefined: the index has no entries that would help, and the rows are read without it. */
export function likeSearch(restriction: LikeRestriction, values: BoundValues): IndexSearch | undefined {
  const { index, form, terms } = bindPattern(restriction, values)
  const { hasPrefixes, hasParts } = index.sasi
  const isInside = form === "suffix" || form === "contains"
  if (!(isInside ? hasParts : hasPrefixes)) return undefined
  const longest = terms.reduce((best, term) => (term.length > best.length ? term : best), Buffer.alloc(0))
  const long: ClusteringSlice = { start: LONG_TERMS, startInclusive: true, end: LONG_TERMS, endInclusive: true }
  return {
    index,
    term: null,
    slices: isInside
      ? [long, partSlice(form, longest)]
      : isLongTerm(longest)
        ? [long]
        : [termSlice(form, longest), long],
  }
}

function termSlice(form: LikeForm, term: Buffer): ClusteringSlice {
  const start = termPrefix(term)
  if (form === "matches") return { start, startInclusive: true, end: start, endInclusive: true }
  const next = behindPrefix(term)
  return {
    start,
    startInclusive: true,
    end: next === null ? KNOWN_TERMS : termPrefix(next),
    endInclusive: next === null,
  }
}

function partSlice(form: LikeForm, term: Buffer): ClusteringSlice {
  const part = term.subarray(0, PART_BYTES)
  const start = partPrefix(part)
  // A part that is shorter than it could be is the end of its term.
  if (form === "suffix" || part.length === PART_BYTES)
    return { start, startInclusive: true, end: start, endInclusive: true }
  const next = behindPrefix(part)
  return { start, startInclusive: true, end: next === null ? PARTS : partPrefix(next), endInclusive: next === null }
}

/** The first bytes behind all that begin with `prefix`; null: there are none. */
function behindPrefix(prefix: Buffer): Buffer | null {
  let size = prefix.length
  while (size > 0 && prefix[size - 1] === 0xff) size--
  if (size === 0) return null
  const next = Buffer.from(prefix.subarray(0, size))
  next[size - 1] = (next[size - 1] as number) + 1
  return next
}
