// SQL's three-valued logic. A condition is an expression of type boolean, and null means unknown.
import { nativeType } from "../../data/types/type-name.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { Scope } from "./select-expression.ts"

export type Truth = boolean | null
export type Test = (scope: Scope) => Truth

export const BOOLEAN = nativeType("boolean")
const TRUE = Buffer.of(1)
const FALSE = Buffer.of(0)

export function truthOf(value: Uint8Array | null): Truth {
  return value === null || value.length === 0 ? null : value[0] !== 0
}

export function isTrue(value: Uint8Array | null): boolean {
  return truthOf(value) === true
}

export function truthValue(truth: Truth, isNegated: boolean): Buffer | null {
  return truth === null ? null : truth === isNegated ? FALSE : TRUE
}

/** OR if `decisive` is true, otherwise AND. The items after the first decisive one are not tested. */
export function combine<T>(decisive: boolean, items: readonly T[], test: (item: T) => Truth): Truth {
  let result: Truth = !decisive
  for (const item of items) {
    const truth = test(item)
    if (truth === decisive) return decisive
    if (truth === null) result = null
  }
  return result
}
