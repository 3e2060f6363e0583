// Checks that the manual and the golden files name the same differences from Cassandra, and that the tests which
// COMPAT.md cites exist.
import { existsSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, test } from "vitest"
import { goldenFiles } from "./golden-file.ts"

const ROOT = join(import.meta.dirname, "../..")
const features = readFileSync(join(ROOT, "COMPAT.md"), "utf8")
const differences = readFileSync(join(ROOT, "docs/reference/differences.md"), "utf8")
/** Warnings that the oracle omits from every result, so that no golden file shows them. */
const EVERYWHERE = ["no-use-warning", "no-view-warning"]

function rows(table: string): string[][] {
  return table
    .split("\n")
    .filter((line) => line.startsWith("| "))
    .slice(1)
    .map((line) => line.split(" | ").map((cell) => cell.replaceAll(/^\| | \|$/g, "")))
}
const quoted = (text: string): string[] => [...text.matchAll(/`([^`]+)`/g)].map((match) => match[1] as string)

const listed = rows(differences).flatMap(([name = ""]) => quoted(name))
const used = new Set(
  goldenFiles().flatMap(({ cases }) =>
    cases
      .flatMap((one) => [one.arguments.get("differs"), one.arguments.get("apart")])
      .filter((name) => name !== undefined),
  ),
)

test("the manual lists exactly the differences that the golden files use", () => {
  expect([...used, ...EVERYWHERE].toSorted()).toEqual(listed.toSorted())
})

test("every difference belongs to a feature", () => {
  const known = quoted(features)
  expect(
    listed.filter(
      (name) =>
        !known.includes(name) &&
        name !== "syntax-wording" &&
        name !== "equal-clusterings" &&
        name !== "drop-base-message",
    ),
  ).toEqual([])
})

test("the tests that features name exist", () => {
  const paths = rows(features).flatMap((cells) => quoted(cells.at(-1) ?? ""))
  expect(paths.length).toBeGreaterThan(50)
  const exists = (path: string): boolean =>
    [`cluster-tests/cql/${path}`, `cluster-tests/${path}`, path].some((candidate) => existsSync(join(ROOT, candidate)))
  expect(paths.filter((path) => !exists(path))).toEqual([])
})

test("every feature is marked yes, partly or no", () => {
  const answers = rows(features)
    .filter(([name = ""]) => !name.startsWith("**"))
    .map((cells) => cells[1])
  expect(answers.filter((answer) => !["yes", "partly", "no"].includes(answer ?? ""))).toEqual([])
})
