// The functions behind PostgreSQL's operators on JSON, arrays and bits. Each is null if an operand is.
import type { SymbolOperator } from "../../language/sql-symbols.ts"
import { jsonType } from "../../values/json-type.ts"
import { type IntegerName, type NumericName, decodeInteger, encodeInteger, numericName } from "../../values/numbers.ts"
import { arithmeticType } from "../arithmetic.ts"
import { type ScalarFunction, native } from "../function.ts"
import { containsDocument } from "../json/compare-documents.ts"
import { deletePath } from "../json/edit-functions.ts"
import { parseDocument } from "../json/parse-document.ts"
import { keyOperator, memberOperator, pathOperator } from "../json/read-functions.ts"
import {
  type Call,
  type ViewFunction,
  encodeBoolean,
  integerParameter,
  strict,
  wrongArgument,
} from "../view-function-call.ts"
import { arrayContainment } from "./array-functions.ts"
import { isArrayType } from "./arrays.ts"

export const SYMBOL_FUNCTIONS: Readonly<Record<SymbolOperator, ViewFunction>> = {
  "->": memberOperator("json"),
  "->>": memberOperator("text"),
  "#>": pathOperator("json"),
  "#>>": pathOperator("text"),
  "#-": deletePath,
  "?": keyOperator("one"),
  "?|": keyOperator("some"),
  "?&": keyOperator("every"),
  "@>": (call) => containment(call, "@>"),
  "<@": (call) => containment(call, "<@"),
  "&&": (call) => arrayContainment(call, "&&"),
  "&": bitwise((a, b) => a & b),
  "|": bitwise((a, b) => a | b),
  "#": bitwise((a, b) => a ^ b),
  "<<": shift((value, count) => value << count),
  ">>": shift((value, count) => value >> count),
}

function containment(call: Call, operator: "@>" | "<@"): ScalarFunction {
  if (call.args.some(({ type }) => isArrayType(type))) return arrayContainment(call, operator)
  return strict(call, [jsonType("jsonb"), jsonType("jsonb")], native("boolean"), (left, right) => {
    const [a, b] = [parseDocument(left, "jsonb"), parseDocument(right, "jsonb")]
    return encodeBoolean(operator === "@>" ? containsDocument(a, b) : containsDocument(b, a))
  })
}

function bitwise(calculate: (a: bigint, b: bigint) => bigint): ViewFunction {
  return (call) => {
    const types = [integerParameter(call, 0), integerParameter(call, 1)]
    const name = types.map((type) => numericName(type) as NumericName).reduce(arithmeticType) as IntegerName
    return strict(call, types, native(name), (a, b) =>
      encodeInteger(name, calculate(decodeInteger(a), decodeInteger(b))),
    )
  }
}

/** The count wraps around at the width of a machine word, as it does in PostgreSQL. */
function shift(calculate: (value: bigint, count: bigint) => bigint): ViewFunction {
  return (call) => {
    const type = integerParameter(call, 0)
    const name = numericName(type) as IntegerName
    if (name === "varint") throw wrongArgument(call, 0, "an integer of at most 64 bits")
    return strict(call, [type, integerParameter(call, 1)], type, (value, count) =>
      encodeInteger(name, calculate(decodeInteger(value), decodeInteger(count) & (value.length === 8 ? 63n : 31n))),
    )
  }
}
