// PostgreSQL's functions on numbers. Most have one form for numerics and one for doubles, which also takes integers.
import {
  type NumericName,
  type Decimal,
  decodeInteger,
  encodeDecimal,
  isInteger,
  numericName,
  rescale,
  precisionOf,
} from "../../values/numbers.ts"
import { exactExp, exactLog, exactLog10 } from "../exact-math.ts"
import { type ScalarFunction, native } from "../function.ts"
import { type SemanticRules, usesFullRanges } from "../semantics.ts"
import { floorOfAnyTime } from "../time-functions.ts"
import { digitsOf, extremeOf, wholeDecimal } from "../number-functions.ts"
import {
  type Call,
  type SqlOverload,
  INT,
  type ViewFunction,
  checking,
  encodeInt,
  integerOf,
  integerParameter,
  numberParameter,
  strict,
} from "../view-function-call.ts"
import { divisionByZero, sqlError } from "./errors.ts"
import {
  checkLogarithm,
  doublePower,
  negativeRoot,
  numericExp,
  numericLn,
  numericLog,
  numericPower,
  numericSqrt,
} from "./numeric-math.ts"
import {
  checkedFloating,
  checkedInteger,
  commonNumber,
  doubleOf,
  isFloating,
  numericOf,
  roundHalfEven,
  roundNumeric,
} from "./numeric.ts"
import { numberOperation } from "./operators.ts"
import { arithmeticType } from "../arithmetic.ts"

interface Forms {
  /** The number of arguments, 1 by default. */
  readonly count?: 1 | 2
  readonly numeric: (a: Decimal, b: Decimal) => Decimal
  /** If absent, all arguments are converted to numerics. */
  readonly double?: (a: number, b: number) => number
  /** True if the exact result is zero only for an argument that is zero or infinite. */
  readonly mayUnderflow?: true
}

const DECIMAL = native("decimal")
const DOUBLE = native("double")
const TEN: Decimal = { unscaled: 10n, scale: 0 }

const logarithm =
  (compute: (value: number) => number) =>
  (value: number): number => {
    checkLogarithm(value)
    return compute(value)
  }
const log10 = inForms({ numeric: (value) => numericLog(TEN, value), double: logarithm(exactLog10) })
const power = inForms({ count: 2, numeric: numericPower, double: doublePower, mayUnderflow: true })
const ceiling = inForms({ numeric: (value) => wholeDecimal(value, 1), double: Math.ceil })

/** log(base, x), for which CQL has no overload. */
export const logToBase = inForms({ count: 2, numeric: numericLog })

/** The functions that CQL lacks, which views have under both semantics. */
export const ADDED_NUMBER_FUNCTIONS: ReadonlyMap<string, ViewFunction> = new Map<string, ViewFunction>([
  ["ln", inForms({ numeric: numericLn, double: logarithm(exactLog) })],
  ["sqrt", inForms({ numeric: numericSqrt, double: doubleSqrt })],
  ["power", power],
  ["pow", power],
  [
    "sign",
    inForms({
      numeric: ({ unscaled }) => whole(BigInt(Math.sign(Number(unscaled)))),
      double: (value) => Math.sign(value) || 0,
    }),
  ],
  [
    "trunc",
    (call) =>
      call.args.length > 1
        ? toDigits(call, truncate)
        : inForms({ numeric: (value) => truncate(value, 0), double: Math.trunc })(call),
  ],
  ["div", inForms({ count: 2, numeric: (a, b) => whole(wholeQuotient(a, b)) })],
  ["pi", (call) => strict(call, [], DOUBLE, () => checkedFloating("double", Math.PI, false, false))],
  ["width_bucket", widthBucket],
  ["to_numeric", toNumeric],
])

/** The functions whose namesakes in CQL have other types or results. */
export const SQL_NUMBER_FUNCTIONS: ReadonlyMap<string, SqlOverload> = new Map<string, SqlOverload>([
  ["abs", absolute],
  ["round", round],
  [
    "floor",
    (call, rules) =>
      call.args.length > 1
        ? floorOfTime(call, rules)
        : unlessDecimal(call, inForms({ numeric: (value) => wholeDecimal(value, -1), double: Math.floor })),
  ],
  ["ceil", (call) => unlessDecimal(call, ceiling)],
  ["ceiling", (call) => unlessDecimal(call, ceiling)],
  ["exp", inForms({ numeric: numericExp, double: exactExp, mayUnderflow: true })],
  ["log", (call) => (call.args.length > 1 ? null : log10(call))],
  ["log10", log10],
  ["mod", mod],
  ["least", (call) => extreme(call, -1)],
  ["greatest", (call) => extreme(call, 1)],
])

function inForms({ count = 1, numeric, double, mayUnderflow }: Forms): (call: Call) => ScalarFunction {
  return (call) => {
    const names = Array.from({ length: count }, (_, at) => numberParameter(call, at, double ? "double" : "decimal"))
    const [first, second = first] = names as [NumericName, NumericName?]
    const types = names.map(native)
    if (double === undefined || (!names.some(isFloating) && (names.includes("decimal") || names.includes("varint"))))
      return strict(call, types, DECIMAL, (a, b = a) =>
        encodeDecimal(numeric(numericOf(first, a), numericOf(second, b))),
      )
    return strict(call, types, DOUBLE, (a, b = a) => {
      const [x, y] = [doubleOf(first, a), doubleOf(second, b)]
      const hasInfinity = !Number.isFinite(x) || !Number.isFinite(y)
      return checkedFloating("double", double(x, y), hasInfinity, !mayUnderflow || x === 0 || hasInfinity)
    })
  }
}

/** CQL rounds decimals as PostgreSQL does. */
function unlessDecimal(call: Call, define: (call: Call) => ScalarFunction): ScalarFunction | null {
  return numberParameter(call, 0) === "decimal" ? null : define(call)
}

function whole(unscaled: bigint): Decimal {
  return { unscaled, scale: 0 }
}

function doubleSqrt(value: number): number {
  if (value < 0) throw negativeRoot()
  return Math.sqrt(value)
}

function truncate(value: Decimal, digits: number): Decimal {
  return roundNumeric({ unscaled: rescale(value, digits), scale: digits }, digits)
}

function wholeQuotient(a: Decimal, b: Decimal): bigint {
  if (b.unscaled === 0n) throw divisionByZero()
  const scale = Math.max(a.scale, b.scale)
  return rescale(a, scale) / rescale(b, scale)
}

function absolute(call: Call): ScalarFunction | null {
  const name = numberParameter(call, 0)
  if (!isInteger(name) || name === "varint") return null
  return strict(call, [native(name)], native(name), (bytes) => {
    const value = decodeInteger(bytes)
    return checkedInteger(name, value < 0n ? -value : value)
  })
}

/** PostgreSQL cannot round a double to a number of digits, so that is left to CQL's function. */
function round(call: Call): ScalarFunction | null {
  if (call.args.length > 1) return isInteger(numberParameter(call, 0)) ? toDigits(call, roundNumeric) : null
  return unlessDecimal(call, inForms({ numeric: (value) => roundNumeric(value, 0), double: roundHalfEven }))
}

function toDigits(call: Call, shorten: (value: Decimal, digits: number) => Decimal): ScalarFunction {
  const name = numberParameter(call, 0, "decimal")
  const found = strict(call, [native(name), integerParameter(call, 1)], DECIMAL, (value, digits) =>
    encodeDecimal(shorten(numericOf(name, value), digitsOf(digits))),
  )
  return checking(1, digitsOf, found)
}

/** The cast to numeric(precision, scale). */
function toNumeric(call: Call): ScalarFunction {
  const found = strict(call, [DECIMAL, INT, INT], DECIMAL, (value, precision, scale) => {
    const rounded = roundNumeric(numericOf("decimal", value), digitsOf(scale))
    if (rounded.unscaled === 0n || precisionOf(rounded) - rounded.scale <= integerOf(precision) - integerOf(scale))
      return encodeDecimal(rounded)
    throw sqlError("numeric_value_out_of_range", "numeric field overflow")
  })
  return checking(2, digitsOf, found)
}

function mod(call: Call): ScalarFunction {
  const left = numberParameter(call, 0, numberParameter(call, 1, "int"))
  const right = numberParameter(call, 1, left)
  const { type, calculate } = numberOperation("%", left, right)
  return strict(call, [native(left), native(right)], type, calculate)
}

function extreme(call: Call, direction: 1 | -1): ScalarFunction | null {
  const names = call.args.flatMap(({ type }) => (type === null ? [] : (numericName(type) ?? [])))
  if (names.length === 0) return null
  const name = names.reduce((a, b) => commonNumber(a, b, { semantics: "sql" }))
  return name === names.reduce(arithmeticType) ? null : extremeOf(call, direction, native(name))
}

/** width_bucket(x, low, high, count) numbers equal buckets from 1. It gives 0 before them, and count + 1 after them. */
function widthBucket(call: Call): ScalarFunction {
  const names = [0, 1, 2].map((at) => numberParameter(call, at))
  const isExact = !names.some(isFloating) && names.includes("decimal")
  return strict(call, [...names.map(native), INT], INT, (first, second, third, fourth) => {
    const values = [first, second, third]
    const count = integerOf(fourth)
    const [x, low, high] = values.map((value, at) => doubleOf(names[at] as NumericName, value)) as [
      number,
      number,
      number,
    ]
    if (count <= 0 || low === high || Number.isNaN(x) || !Number.isFinite(low) || !Number.isFinite(high))
      throw sqlError(
        "invalid_argument_for_width_bucket_function",
        "width_bucket needs a number, two different finite bounds and a positive count",
      )
    if (low < high ? x < low : x > low) return encodeInt(0)
    if (low < high ? x >= high : x <= high) return checkedInteger("int", BigInt(count + 1))
    if (!isExact) return encodeInt(Math.min(Math.floor((count * (x - low)) / (high - low)) + 1, count) || 1)
    const exact = values.map((value, at) => numericOf(names[at] as NumericName, value))
    const scale = exact.reduce((most, each) => Math.max(most, each.scale), 0)
    const [value, from, to] = exact.map((each) => rescale(each, scale)) as [bigint, bigint, bigint]
    return encodeInt(Number((BigInt(count) * (value - from)) / (to - from)) + 1)
  })
}

/** Without a start, CQL's floor() fails before 1970. */
function floorOfTime({ args }: Call, rules: SemanticRules): ScalarFunction | null {
  const type = args.length === 2 ? args[0]?.type : null
  const found = type ? floorOfAnyTime(type) : null
  return found !== null && usesFullRanges(rules) ? found : null
}
