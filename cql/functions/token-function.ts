import { Buffer } from "../../runtime/pure.ts"
import { murmur3Token, tokenHigh, tokenLow } from "../../data/murmur3.ts"
import { normalizePartitionKey } from "../../data/key-forms.ts"
import { MAX_KEY_SIZE, serializePartitionKey } from "../../data/partition-key.ts"
import { InvalidRequestError } from "../errors.ts"
import type { FunctionArgument, FunctionSite, ScalarFunction } from "./function.ts"
import { native } from "./function.ts"

/**
 * token() returns the Murmur3 token of a partition key. The argument types are those of the partition key of the
 * statement's table or, if there is no table, the arguments' own types.
 */
export function tokenFunction(callArguments: readonly FunctionArgument[], site: FunctionSite): ScalarFunction | null {
  const table = site.table
  const argumentTypes = (table?.partitionKey ?? callArguments).map(({ type }) => type)
  if (argumentTypes.length === 0 || !argumentTypes.every((type) => type !== null)) return null
  return {
    kind: "scalar",
    name: "token",
    argumentTypes,
    returnType: native("bigint"),
    deterministic: true,
    execute: (args) => {
      if (args.includes(null)) return null
      const values = normalizePartitionKey(table?.keyForms.partition ?? null, args as readonly Buffer[])
      const long = values.length === 1 ? undefined : values.find(({ length }) => length > MAX_KEY_SIZE)
      if (long !== undefined)
        throw new InvalidRequestError(`Key length of ${long.length} is longer than maximum of ${MAX_KEY_SIZE}`)
      const key = serializePartitionKey(values)
      murmur3Token(key, 0, key.length)
      const token = Buffer.allocUnsafe(8)
      token.writeInt32BE(tokenHigh, 0)
      token.writeUInt32BE(tokenLow, 4)
      return token
    },
  }
}
