// The bind markers and the time of a query that is compiled as a view (cql/preview). A view keeps its expressions as text
// and caches their evaluators, so no argument could carry a request's values to them. Instead, each synchronous part of
// the request runs within `withParameters`.
//
// INVARIANT: code that takes a term for a constant evaluates it with NO_VALUES, for which a parameter throws. So a plan
// never holds the values of a request.
import { typeName } from "../../data/types/type-name.ts"
import { type Buffer, assert } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"
import type { BindMarker } from "../language/ast-terms.ts"
import type { ColumnSpecification } from "../metadata.ts"
import type { BoundValues } from "../request.ts"
import { freeze } from "../values/types.ts"
import { NO_VALUES } from "./bind-variables.ts"
import type { CompiledTerm } from "./term.ts"
import type { CqlType } from "../../data/types/cql-type.ts"

export const NO_MARKERS = "Bind variables are not allowed in CREATE MATERIALIZED VIEW statements"

/** As bound values it is empty, because the statements that read a view have no markers of their own. */
export interface Parameters extends BoundValues {
  /** As in PostgreSQL, the first use of a parameter decides its type. */
  readonly types: CqlType[]
  /** Empty during compilation. */
  readonly values: readonly (Buffer | null)[]
  /** The uses with another type. They are refused except in a dry run, whose plan must be discarded. */
  readonly conflicts: { readonly index: number; readonly type: CqlType }[]
  readonly isDryRun?: true
}

let current: Parameters | null = null

export function newParameters(types: CqlType[], values: Parameters["values"]): Parameters {
  return { ...NO_VALUES, types, values, conflicts: [] }
}

export function withParameters<Result>(parameters: Parameters | null, work: () => Result): Result {
  const outer = current
  current = parameters
  try {
    return work()
  } finally {
    current = outer
  }
}

/** Returns what the terms of a view's definition are evaluated with. */
export function currentParameters(): BoundValues {
  return current ?? NO_VALUES
}

/** Returns the argument of the enclosing `withParameters`, for work that continues later. */
export function activeParameters(): Parameters | null {
  return current
}

export function allowsParameters(): boolean {
  return current !== null
}

/** Throws InvalidRequestError. */
export function compileParameter({ index }: BindMarker, receiver: ColumnSpecification): CompiledTerm {
  if (current === null) throw new InvalidRequestError(NO_MARKERS)
  const [first, own] = [(current.types[index] ??= receiver.type), receiver.type].map((type) => typeName(freeze(type)))
  if (first !== own) {
    current.conflicts.push({ index, type: receiver.type })
    if (current.isDryRun !== true)
      throw new InvalidRequestError(`Bind marker ${index + 1} is used as ${first} and as ${own}: cast it, as in ?::int`)
  }
  const value = (bound: BoundValues): Buffer | null => {
    const found = (bound as Partial<Parameters>).values?.[index]
    if (found !== undefined) return found
    assert(current !== null, "a parameter is evaluated within its request")
    throw new InvalidRequestError("A bind marker or the current time stands where the query needs a constant")
  }
  return { receiver, marker: -1, constant: undefined, value }
}
