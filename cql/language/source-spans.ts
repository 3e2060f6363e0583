// Records where the parts of a view definition were written, for its errors and its stored text. The positions are kept
// beside the syntax tree, because equal expressions must have equal trees.
import { position } from "./syntax-error.ts"
import type { TokenStream } from "./token-stream.ts"

export interface Span {
  /** The whole statement. */
  readonly source: string
  readonly start: number
  readonly end: number
}

const spans = new WeakMap<object, Span>()

/** Returns the part, which was parsed from the token `first` up to the current one. */
export function spanned<Part extends object>(stream: TokenStream, first: number, part: Part): Part {
  if (stream.isInView) spans.set(part, stream.spanSince(first))
  return part
}

export function spanOf(part: object): Span | undefined {
  return spans.get(part)
}

export function withSpanOf<Part extends object>(original: object, copy: Part): Part {
  const span = spans.get(original)
  if (span !== undefined) spans.set(copy, span)
  return copy
}

/** Returns a text such as " at line 1:7", which is empty for a part that the compiler made. */
export function atPosition(part: object): string {
  const span = spans.get(part)
  return span === undefined ? "" : ` at ${position(span.source, span.start)}`
}
