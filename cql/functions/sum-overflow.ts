// A sum of integers has the type of its argument. Cassandra wraps a sum that overflows. Belvedere fails the query instead,
// with ScyllaDB's message.
import { compareValues } from "../../data/types/type-operations.ts"
import { typeName } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import type { ScalarFunction } from "./function.ts"

export function sumOverflow(type: string): InvalidRequestError {
  const wider = type === "bigint" || type === "counter" ? "varint" : "bigint"
  return new InvalidRequestError(
    `Sum overflow. Values should be casted to a wider type than ${type}, as in sum(CAST(x AS ${wider}))`,
  )
}

/** Returns the cast of an exact sum to a narrower type, which fails if the sum does not fit. `widen` is its inverse. */
export function narrowingSum(narrow: ScalarFunction, widen: ScalarFunction): ScalarFunction {
  const compare = compareValues(widen.returnType)
  return {
    ...narrow,
    execute(args, context) {
      const result = narrow.execute(args, context)
      const [exact, kept] = [args[0], widen.execute([result], context)]
      if (exact && kept && compare(exact, 0, exact.length, kept, 0, kept.length) !== 0)
        throw sumOverflow(typeName(narrow.returnType))
      return result
    },
  }
}
