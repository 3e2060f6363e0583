// Finds writes that were retried under a new id, so that each attempt left a row or an element of its own.
//
// A statement's ids are the parts of its keys whose values never recur, or that hold the current time. Two requests are
// attempts at one operation if they agree in everything else, apart from other generated values.
import { describeAppliedTwice } from "./applied-twice.ts"
import type { ClientClocks } from "./client-clocks.ts"
import type { Occurrence } from "./finding.ts"
import { type History, type Request, finalWrites, isResetBetween, laterWritesTo } from "./history.ts"
import { findRetries, writesByShape } from "./retries.ts"
import { isCurrentTime, keyParts, looksGenerated } from "./values.ts"

/** The server generates the positions of list elements, so the application cannot keep them for a retry. */
const LIST_POSITIONS = /^(?:0x[\da-f]{32},?)+$/

interface Field {
  readonly name: string
  readonly value: string
  readonly isKey: boolean
}

export function findNewIds(history: History, clocks: ClientClocks): Occurrence[] {
  const writes = history.requests.filter(({ isCounter, effect }) => !isCounter && effect === "applied")
  return writesByShape(writes).flatMap((group) => {
    if (!group.some((request) => clocks.isUncertain(request))) return []
    const fields = new Map(group.map((request) => [request, fieldsOf(request)]))
    const recurring = recurringNames(fields)
    const ids = new Map<Request, string>()
    const operations = new Map<Request, string>()
    for (const [request, all] of fields) {
      const fresh = all.filter(({ name, value }) => !recurring.has(name) || isCurrentTime(value, request))
      const keys = fresh.filter(({ isKey }) => isKey).map(({ value }) => value)
      const generated = keys.filter((value) => looksGenerated(value, request))
      const own = new Set(generated.length > 0 ? generated : keys)
      const ignored = new Set(fresh.filter(({ value }) => own.has(value) || looksGenerated(value, request)))
      const rest = all.filter((field) => !ignored.has(field)).map(({ name, value }) => `${name}=${value}`)
      ids.set(request, [...own].join())
      if (own.size > 0 && rest.length > 0) operations.set(request, rest.toSorted().join("\0"))
    }
    return findRetries(group, clocks, {
      operationOf: (request) => operations.get(request) ?? null,
      isHarmful: (first, next) => first.fingerprint !== next.fingerprint && ids.get(first) !== ids.get(next),
      isAmbiguous: ![...ids].every(([request, id]) => looksGenerated(id, request)),
    }).flatMap(({ first, retry }) => {
      if (!remains(history, first, retry)) return []
      const isAppend = LIST_POSITIONS.test(ids.get(first) ?? "")
      return isAppend ? describeAppliedTwice(history, { first, retry, isInferred: true }) : [describe(first, retry)]
    })
  })
}

function fieldsOf(request: Request): Field[] {
  return finalWrites(request).flatMap(({ table, key, cells }) => {
    const live = cells.filter(({ value }) => value !== undefined)
    if (live.length === 0) return []
    const replaced = new Set(cells.filter(({ path }) => path === undefined).map(({ column }) => column))
    const keys = [key, ...new Set(live.map(({ row = "" }) => row))].flatMap(keyParts)
    return [
      ...keys.map(([column, value]) => ({ name: `${table}.${column}`, value, isKey: true })),
      ...live.flatMap(({ column, path, value = "" }): Field[] => {
        const content = column ? [{ name: `${table}.${column}`, value, isKey: false }] : []
        if (path === undefined) return content
        const isKey = !replaced.has(column) && looksGenerated(path, request)
        return [...content, { name: `${table}.${column}[]`, value: path, isKey }]
      }),
    ]
  })
}

/** Returns the names of the fields that have had the same value in two different requests. */
function recurringNames(fields: ReadonlyMap<Request, readonly Field[]>): Set<string> {
  const senders = new Map<string, string>()
  const names = new Set<string>()
  for (const [{ fingerprint }, all] of fields) {
    for (const { name, value } of all) {
      if ((senders.get(`${name}=${value}`) ?? fingerprint) !== fingerprint) names.add(name)
      senders.set(`${name}=${value}`, fingerprint)
    }
  }
  return names
}

/** False if the application deleted what the first attempt wrote. */
function remains(history: History, first: Request, retry: Request): boolean {
  return finalWrites(first).some(
    (written) =>
      !isResetBetween(history, written.table, first, retry) &&
      !laterWritesTo(history, first, written).some(({ partition }) =>
        partition.cells.every(({ value }) => value === undefined),
      ),
  )
}

function describe(first: Request, retry: Request): Occurrence {
  return {
    kind: "new-id-on-retry",
    title: "A write was retried with a new id, and both attempts were stored",
    isInferred: true,
    request: retry,
    example: ({ step }) => [
      step(first, "The write was applied."),
      step(retry, "This write stored the same data under another id."),
    ],
    advice:
      "A write that timed out may have been applied. Generate the id, and any time that is part of the key, once " +
      "before the first attempt, so that a retry overwrites it.",
  }
}
