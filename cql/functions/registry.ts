// The registry of native functions, and overload resolution. A call is resolved by name and then by argument types, as
// in Cassandra's FunctionResolver. Cassandra's native functions are tried before user-defined ones, but those in
// ADDITIONS and VIEW_FUNCTIONS are not. An unqualified name also matches the user-defined functions in the statement's
// keyspace.
import { pushAll } from "../../data/support/arrays.ts"
import type { CqlType } from "../../data/types/cql-type.ts"
import { typeName } from "../../data/types/type-name.ts"
import { validate } from "../../data/types/type-operations.ts"
import { InvalidRequestError } from "../errors.ts"
import { ADDED_OVERLOADS, CORRECTED_OVERLOADS } from "./added-overloads.ts"
import { AGGREGATE_FUNCTIONS, inDefinition } from "./aggregates.ts"
import { blobFunctions } from "./blob-functions.ts"
import { collectionFunctions } from "./collection-functions.ts"
import { durationAggregate } from "./duration-aggregates.ts"
import { formatFunctions } from "./format-functions.ts"
import {
  type AggregateFunction,
  type CqlFunction,
  type FunctionArgument,
  type FunctionName,
  type FunctionSite,
  type Overload,
  native,
  qualifiedName,
} from "./function.ts"
import { jsonFunctions } from "./json-functions.ts"
import { lengthFunctions } from "./length-functions.ts"
import { maskFunctions } from "./mask-functions.ts"
import { mathFunctions } from "./math-functions.ts"
import { isStateFunction, stateFunction } from "./partial-states.ts"
import { inViews, revised, underSql, withoutFault } from "./semantics.ts"
import { REVISED_OVERLOADS, SQL_OVERLOADS } from "./sql/overloads.ts"
import { textFunctions } from "./text-functions.ts"
import { timeFunctions } from "./time-functions.ts"
import { withKindOf } from "./time/local-times.ts"
import { tokenFunction } from "./token-function.ts"
import { vectorFunctions } from "./vector-functions.ts"
import { isViewFunction } from "./view-function-names.ts"
import { VIEW_FUNCTIONS } from "./view-functions.ts"

function uuidFunction(): CqlFunction {
  return {
    kind: "scalar",
    name: "uuid",
    argumentTypes: [],
    returnType: native("uuid"),
    deterministic: false,
    execute: (_args, context) => {
      const uuid = context.randomBytes(16)
      uuid[6] = ((uuid[6] as number) & 0x0f) | 0x40
      uuid[8] = ((uuid[8] as number) & 0x3f) | 0x80
      return uuid
    },
  }
}

const BASIC: ReadonlyMap<string, readonly Overload[]> = new Map<string, readonly Overload[]>([
  ["uuid", [uuidFunction()]],
  ["token", [tokenFunction]],
  ...timeFunctions(),
  ...jsonFunctions(),
  ...maskFunctions(),
  ...vectorFunctions(),
  ...mathFunctions(),
  ...blobFunctions((type, bytes) => validate(native(type), bytes) === null),
  ...AGGREGATE_FUNCTIONS,
])

/**
 * All of Cassandra's native functions: BASIC plus the collection functions. collection_min, _max, _sum and _avg look up
 * the corresponding aggregate in BASIC and apply it to the elements.
 */
const FUNCTIONS: ReadonlyMap<string, readonly Overload[]> = new Map<string, readonly Overload[]>([
  ...BASIC,
  ...collectionFunctions((name, element, site) => {
    const argument: FunctionArgument = {
      text: typeName(element),
      type: element,
      test: (type) => (typeName(type) === typeName(element) ? "exact" : "none"),
    }
    const candidates = (BASIC.get(name) ?? []).map((overload) =>
      typeof overload === "function" ? overload([argument], site) : overload,
    )
    const found = candidates.find(
      (candidate) => candidate !== null && matchArguments(candidate, [argument]) === "exact",
    )
    if (found?.kind !== "aggregate") return null
    return site.view === "definition" ? inDefinition(found, site) : found
  }),
])

/**
 * Native functions that Cassandra lacks. Cassandra users often define their own functions under these names, so a
 * user-defined function of the same name takes precedence, except in a view's definition.
 */
const ADDITIONS: ReadonlyMap<string, readonly Overload[]> = new Map(textFunctions())

/** These decide themselves whether their result has a time zone. */
const TAKES_ZONE: ReadonlySet<string> = new Set(["timezone", "date_trunc"])

const LENGTH_AND_FORMAT: ReadonlyMap<string, readonly Overload[]> = new Map([
  ...lengthFunctions(),
  ...formatFunctions(),
])

/**
 * Returns the overloads that only the site's dialect has. A view means the same in every dialect, so its definition
 * cannot call them, and in a query on it they never compete with a user-defined function.
 */
function dialectOverloads(
  name: FunctionName,
  site: FunctionSite,
  isUserDefined: boolean,
): readonly Overload[] | undefined {
  if (site.dialect?.hasLengthAndFormatFunctions !== true || (name.keyspace ?? "system") !== "system") return undefined
  const view = name.view ?? site.view
  return view === "definition" || (view === "query" && isUserDefined) ? undefined : LENGTH_AND_FORMAT.get(name.name)
}

/** Whether this is lower or upper without a keyspace. */
export function isAddition({ keyspace, name }: FunctionName): boolean {
  return keyspace === null && ADDITIONS.has(name)
}

export function isNative(name: string): boolean {
  return FUNCTIONS.has(name) || ADDITIONS.has(name) || VIEW_FUNCTIONS.has(name)
}

/** The names of all functions that a view can call. */
export function nativeNames(): string[] {
  const registries = [FUNCTIONS, ADDITIONS, VIEW_FUNCTIONS, SQL_OVERLOADS, REVISED_OVERLOADS, ADDED_OVERLOADS]
  return [...new Set(registries.flatMap((registry) => [...registry.keys()]))]
}

/** Cassandra's native functions by name. */
export function nativeFunctions(): ReadonlyMap<string, readonly Overload[]> {
  return FUNCTIONS
}

export function isFunctionName(name: FunctionName): boolean {
  return (name.keyspace === null || name.keyspace === "system") && FUNCTIONS.has(name.name)
}

/**
 * Whether a function of this name is built by a factory from its argument types. A call of such a function is at best a
 * weak match for a parameter, because its result type is not fixed.
 */
export function hasFunctionFactory(name: FunctionName): boolean {
  return isFunctionName(name) && (FUNCTIONS.get(name.name) ?? []).some((overload) => typeof overload === "function")
}

/** Whether a function of this name may return a different value on each call, as now() and uuid() do. */
export function isNonDeterministic(name: FunctionName): boolean {
  return (
    isFunctionName(name) &&
    (FUNCTIONS.get(name.name) ?? []).some(
      (overload) => typeof overload !== "function" && overload.kind === "scalar" && overload.deterministic === false,
    )
  )
}

/** Whether a call at this site means a view function, rather than a user-defined or unknown one. */
export function callsViewFunction(name: FunctionName, argumentCount: number, site: FunctionSite): boolean {
  if (!isViewFunction(name, argumentCount)) return false
  return (
    isInDefinition(name, site) ||
    ((name.view ?? site.view) === "query" && (site.userFunctions?.(name) ?? []).length === 0)
  )
}

/** No user-defined function hides a native one in a view's definition, or CREATE FUNCTION would change the view. */
function isInDefinition(name: FunctionName, site: FunctionSite): boolean {
  return (name.view ?? site.view) === "definition"
}

/**
 * Resolves a call to one function. Returns null if no function has this name. Throws InvalidRequestError if no overload
 * accepts the arguments, or if the call is ambiguous.
 */
export function resolveFunction(
  name: FunctionName,
  args: readonly FunctionArgument[],
  site: FunctionSite,
): CqlFunction | null {
  const named = findFunction(name, args, site)
  const found = named?.kind === "aggregate" && isInDefinition(name, site) ? inDefinition(named, site) : named
  if (found === null || site.semantics !== "sql" || TAKES_ZONE.has(name.name)) return found
  const returnType = withKindOf(
    args.flatMap(({ type }) => type ?? []),
    found.returnType,
  )
  return returnType === found.returnType ? found : { ...found, returnType }
}

function findFunction(name: FunctionName, args: readonly FunctionArgument[], site: FunctionSite): CqlFunction | null {
  if (isInDefinition(name, site) && isStateFunction(name)) {
    const whole = (named: string, inputs: typeof args): AggregateFunction =>
      resolveFunction({ ...name, name: named }, inputs, {
        table: site.table,
        receiver: null,
        view: "definition",
        semantics: site.semantics,
        differences: site.differences,
        isUnrevised: site.isUnrevised,
        revisions: site.revisions,
      }) as AggregateFunction
    return stateFunction(name.name, args, whole)
  }
  const ofViews = viewOverload(name, args, site)
  if (ofViews !== null) {
    checkArguments(ofViews, args)
    return ofViews
  }
  const ofDurations = (name.view ?? site.view) === undefined ? null : durationAggregate(name, args)
  if (ofDurations !== null && (isInDefinition(name, site) || (site.userFunctions?.(name) ?? []).length === 0))
    return ofDurations
  if (callsViewFunction(name, args.length, site)) {
    const found = VIEW_FUNCTIONS.get(name.name)?.({ name: name.name, args, rules: site }) as CqlFunction
    checkArguments(found, args)
    return found
  }
  const userDefined = isInDefinition(name, site) && !FUNCTIONS.has(name.name) ? [] : (site.userFunctions?.(name) ?? [])
  const added =
    userDefined.length === 0 && (name.keyspace ?? "system") === "system" ? ADDITIONS.get(name.name) : undefined
  const ofDialect = dialectOverloads(name, site, userDefined.length > 0)
  const overloads = isFunctionName(name) ? FUNCTIONS.get(name.name) : (added ?? ofDialect)
  if (overloads === undefined && userDefined.length === 0) return null
  const candidates: CqlFunction[] = []
  for (const overload of overloads ?? []) {
    const candidate =
      typeof overload === "function" ? overload(args, { ...site, view: name.view ?? site.view }) : overload
    if (candidate !== null) candidates.push(candidate)
  }
  pushAll(candidates, userDefined)
  const only = candidates[0]
  const printed = name.keyspace === null ? name.name : `${name.keyspace}.${name.name}`
  if (only === undefined)
    throw new InvalidRequestError(
      `Invalid call to function ${printed}, none of its type signatures match (known type signatures: )`,
    )
  if (candidates.length === 1) {
    checkArguments(only, args)
    return only
  }
  if (ofDialect === undefined) return choose(printed, candidates, args, site)
  // A user-defined function keeps its calls when a dialect adds its name. The caller checks the result's type.
  return choose(printed, [...new Set([...userDefined, ...candidates])], args, { ...site, receiver: null })
}

/** Returns the overload that replaces or extends CQL's. In a query, a user-defined function comes first. */
function viewOverload(name: FunctionName, args: readonly FunctionArgument[], site: FunctionSite): CqlFunction | null {
  if ((site.allowsSql !== true && site.semantics !== "sql") || (name.keyspace ?? "system") !== "system") return null
  const among = (overloads: typeof REVISED_OVERLOADS) => (): CqlFunction | null => {
    const overload = overloads.get(name.name)
    if (overload === undefined) return null
    const isOfUser = (each: CqlFunction): boolean => !isFunctionName(name) || matchArguments(each, args) !== "none"
    if (!isInDefinition(name, site) && (site.userFunctions?.(name) ?? []).some(isOfUser)) return null
    return overload({ name: name.name, args, isQualified: name.keyspace !== null }, site)
  }
  const construct = `${name.name}(${args.map(({ type }) => (type === null ? "?" : typeName(type))).join(", ")})`
  // The warning under 'cql' must name this function, although a revised overload may be chosen below.
  if (site.differences !== undefined) underSql(site, construct, among(SQL_OVERLOADS))
  return (
    revised(site, construct, among(REVISED_OVERLOADS)) ??
    underSql(site, construct, among(SQL_OVERLOADS)) ??
    inViews(site, among(ADDED_OVERLOADS)) ??
    withoutFault(site, construct, among(CORRECTED_OVERLOADS))
  )
}

function choose(
  printed: string,
  candidates: readonly CqlFunction[],
  args: readonly FunctionArgument[],
  site: FunctionSite,
): CqlFunction {
  const compatible: CqlFunction[] = []
  for (const candidate of candidates) {
    if (site.receiver !== null && typeName(candidate.returnType) !== typeName(site.receiver)) continue
    const match = matchArguments(candidate, args)
    if (match === "exact") return candidate
    if (match === "weak") compatible.push(candidate)
  }
  const only = compatible[0]
  if (only === undefined) {
    throw new InvalidRequestError(
      `Invalid call to function ${printed}, none of its type signatures match (known type signatures: ${candidates.map(signature).join(", ")})`,
    )
  }
  if (compatible.length > 1) {
    throw new InvalidRequestError(
      `Ambiguous call to function ${printed} (can be matched by following signatures: ${compatible.map(signature).join(", ")}): use type casts to disambiguate`,
    )
  }
  return only
}

function matchArguments(candidate: CqlFunction, args: readonly FunctionArgument[]): "exact" | "weak" | "none" {
  if (candidate.argumentTypes.length !== args.length) return "none"
  let result: "exact" | "weak" = "exact"
  for (let index = 0; index < args.length; index++) {
    const test = (args[index] as FunctionArgument).test(candidate.argumentTypes[index] as CqlType)
    if (test === "none") return "none"
    if (test === "weak") result = "weak"
  }
  return result
}

function checkArguments(candidate: CqlFunction, args: readonly FunctionArgument[]): void {
  const wanted = candidate.argumentTypes
  if (wanted.length !== args.length) {
    throw new InvalidRequestError(
      `Invalid number of arguments in call to function ${qualifiedName(candidate)}: ${wanted.length} required but ${args.length} provided`,
    )
  }
  args.forEach((arg, index) => {
    const type = wanted[index] as CqlType
    if (arg.test(type) === "none") {
      throw new InvalidRequestError(
        `Type error: ${arg.text} cannot be passed as argument ${index} of function ${qualifiedName(candidate)} of type ${typeName(type)}`,
      )
    }
  })
}

function signature(candidate: CqlFunction): string {
  return `${qualifiedName(candidate)} : (${candidate.argumentTypes.map(typeName).join(", ")}) -> ${typeName(candidate.returnType)}`
}
