// Compares every type, literal, operator and function that the semantics 'sql' can reach with PostgreSQL, on nulls and
// extreme values. testdata/no-counterpart.txt and testdata/differences.txt list the exceptions. INVENTORY_OUTPUT names a
// file for all unexplained differences.
import { writeFileSync } from "node:fs"
import { beforeAll, expect, test } from "vitest"
import { PostgresServer } from "../server.ts"
import { generatedCases, itemsIn, linesOf, registeredItems, evaluationsOf, writtenCases } from "./cases.ts"
import { type Case, compileCase, postgresResults } from "./evaluate.ts"

const tested = new Set<string>()
const differences: string[] = []

beforeAll(() => {
  const server = new PostgresServer("C.UTF-8")
  try {
    const accepted = generatedCases().filter((each) => compileCase(each) !== null)
    const probes = postgresResults(
      server,
      accepted.map((each) => ({ ...each, rows: [each.types.map(() => null)] })),
    )
    compare(server, [...accepted.filter((_, at) => probes[at] !== "refused"), ...writtenCases()])
  } finally {
    server.stop()
  }
}, 600_000)

function compare(server: PostgresServer, cases: readonly Case[]): void {
  const evaluations = cases.flatMap((each) => {
    const compiled = compileCase(each)
    const items = compiled === null ? [] : itemsIn(each)
    return evaluationsOf(each, compiled?.isAggregate === true).map((evaluation) => ({
      ...evaluation,
      items,
      ours: compiled?.resultOf(evaluation.rows) ?? "error",
    }))
  })
  for (const [at, theirs] of postgresResults(server, evaluations).entries()) {
    const { sql, types, rows, ours, items } = evaluations[at]!
    if (!isSame(ours, theirs))
      differences.push(
        `${sql} of (${types.join()}) ${JSON.stringify(rows)}: ${ours} instead of ${theirs}`.replaceAll("\n", " "),
      )
    else if (ours.endsWith(">")) for (const item of items) tested.add(item)
  }
}

/** The last digit of a double depends on PostgreSQL's C library, and on the order of its additions. */
function isSame(ours: string, theirs: string): boolean {
  const [a = NaN, b = NaN] = [ours, theirs].map((text) => Number(/^double precision <(.*)>$/.exec(text)?.[1]))
  return ours === theirs || Math.abs(a - b) < 1e-15 * Math.abs(b)
}

/** Returns the texts that no pattern of the file matches, and the patterns that match no text. */
function unlisted(texts: readonly string[], file: string): { texts: string[]; unused: RegExp[] } {
  const patterns = linesOf(`../testdata/${file}`).map((line) => new RegExp(line))
  return {
    texts: texts.filter((text) => !patterns.some((pattern) => pattern.test(text))),
    unused: patterns.filter((pattern) => !texts.some((text) => pattern.test(text))),
  }
}

test("results equal PostgreSQL's, apart from the listed differences", () => {
  const { texts, unused } = unlisted(differences, "differences.txt")
  const output = process.env["INVENTORY_OUTPUT"]
  if (output !== undefined) writeFileSync(output, texts.join("\n"))
  expect({ first: texts.slice(0, 20), unused }).toEqual({ first: [], unused: [] })
})

test("everything in the registries is compared, or listed as having no counterpart", () => {
  // Windows, sorted aggregates and the clock need a view, so values.slow.test.ts compares them.
  const inViews = linesOf("../testdata/values.sql")
    .join()
    .matchAll(/\w+(?=\([^()]*\) (?:OVER|WITHIN))|\b(?:now|current_\w+)\b/g)
  for (const [name] of inViews) tested.add(`function ${name}`)
  const untested = registeredItems().filter((item) => !tested.has(item))
  expect(unlisted(untested, "no-counterpart.txt")).toEqual({ texts: [], unused: [] })
})
