// Limits how much larger a result may be than the data that it is computed from. A short statement can name one large
// value hundreds of times.
import { ResponseTooLargeError } from "../unexpected.ts"
import type { Expression, Scope } from "./select-expression.ts"

/** The limit of one computed row, and the size that any page may reach. */
export const MAX_ROW_BYTES = 64 << 20
/** Beyond that, a page may have this many bytes for each byte that it has read. It leaves room for JSON. */
export const MAX_EXPANSION = 8

/** Called with the size so far, before the next value is copied into a row or into a part of one. */
export function checkRowBytes(bytes: number): void {
  if (bytes > MAX_ROW_BYTES)
    throw new ResponseTooLargeError(
      `A response is limited to ${MAX_ROW_BYTES} bytes in each row: request fewer columns`,
    )
}

/** Evaluates the elements of a collection or tuple, before they are copied into it. */
export function evaluateParts(parts: readonly Expression[], scope: Scope): (Uint8Array | null)[] {
  let bytes = 0
  return parts.map((part) => {
    const value = part.evaluate(scope)
    checkRowBytes((bytes += value?.length ?? 0))
    return value
  })
}
