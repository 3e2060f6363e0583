// Everything that the reference lists has a description, and the reference lists everything. reference.test.ts checks
// that the pages are current.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, test } from "vitest"
import { ROOT } from "../checks/repository.ts"
import { undescribedCommands } from "./command-reference.ts"
import { describedVariables, variablesIn, variablesOfProduct } from "./environment-reference.ts"
import { undescribedMetrics } from "./metric-reference.ts"
import { undescribedSettings } from "./setting-reference.ts"
import { undescribedTables } from "./system-table-reference.ts"

const read = (file: string): string => readFileSync(join(ROOT, file), "utf8")
const page = (name: string): string => read(`docs/reference/${name}.md`)
/** The names that a running cluster has. They are recorded without the generators of the pages. */
const SURFACE = read("cluster-tests/surface/public-surface.txt")

function missing(lines: RegExp, isListed: (...parts: string[]) => boolean): string[] {
  const found = [...SURFACE.matchAll(lines)]
  expect(found.length).toBeGreaterThan(20)
  return found.flatMap(([line, ...parts]) => (isListed(...parts) ? [] : line))
}

function sectionOf(text: string, heading: string): string {
  return text.split(`\n## ${heading}\n`)[1]?.split("\n## ")[0] ?? ""
}

test.for([
  ["command, argument and option", undescribedCommands],
  ["setting", undescribedSettings],
  ["metric", undescribedMetrics],
  ["system table, and column that Cassandra lacks,", undescribedTables],
] as const)("every %s has a description", async ([, undescribed]) => {
  expect(await undescribed()).toEqual([])
})

test("environment-variables.ts describes exactly the variables that the product reads", () => {
  expect(describedVariables()).toEqual(variablesOfProduct())
})

test.for([
  ["a.ts", 'process.env.A ?? process.env["B"]', ["B", "A"]],
  ["a.ts", 'function f(given: NodeJS.ProcessEnv) { return given["A"] ?? other["B"] }', ["A"]],
  ["a.ts", 'const all = process.env; all.A; new Option("--b").env("B")', ["B", "A"]],
  ["a.mjs", "const { A, b: renamed } = process.env", ["A", "b"]],
  ["a.ts", "process.env[prefix + name]", ["a.ts prefix + name"]],
  ["a.sh", 'echo "$A ${B:-$local}"', ["A", "B"]],
  ["a.py", 'os.environ.get("A", "") or os.environ["B"] or os.getenv("C")', ["A", "B", "C"]],
  ["a.go", 'os.Getenv("A"); os.LookupEnv("B")', ["A", "B"]],
  ["A.java", 'System.getenv().getOrDefault("A", ""); System.getenv("B")', ["A", "B"]],
] as const)("the reads in %s are found: %s", ([file, source, names]) => {
  expect(variablesIn(file, source)).toEqual(names)
})

test("every released command and flag is under its command's heading", () => {
  const [commands, settings] = [page("commands"), page("settings")]
  const isListed = (command: string, rest: string): boolean => {
    const section = command === "node" ? settings : sectionOf(commands, command)
    const words = new Set(section.split(/[^\w.-]+/))
    return section !== "" && rest.split(" ").every((word) => word === "" || words.has(word))
  }
  expect(missing(/^command belvedere (\w[\w-]*)(.*)$/gm, isListed)).toEqual([])
})

test("every released metric is listed with its type and labels", () => {
  const metrics = page("metrics")
  const cellsOf = (name: string): string[] =>
    new RegExp(`^\\| \`${name}\` \\|(.*)`, "m").exec(metrics)?.[1]?.split("|") ?? []
  expect(missing(/^metric (\w+) (\w+)$/gm, (name, type) => cellsOf(name)[0]?.trim() === type)).toEqual([])
  const hasLabel = (sample: string, label: string): boolean => {
    if (sample === "*") return sectionOf(metrics, "Labels").includes(`| \`${label}\` |`)
    const [type, labels = ""] = cellsOf(sample.replace(/_(sum|count)$/, ""))
    return label === "quantile" ? type === " summary " : labels.includes(`\`${label}\``)
  }
  expect(missing(/^metric (\S+) label (\w+)$/gm, hasLabel)).toEqual([])
})

test("every released system table is listed under its keyspace", () => {
  const tables = page("system-tables")
  const isListed = (keyspace: string, table: string): boolean =>
    new RegExp(`^\\| \\[?\`${table}\``, "m").test(sectionOf(tables, keyspace))
  expect(missing(/^column (\w+)\.(\w+)\./gm, isListed)).toEqual([])
})
