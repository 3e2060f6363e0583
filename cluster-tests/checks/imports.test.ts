// Imports point one way: down the list of top-level folders, and down the list of parts inside a folder.
import { existsSync, readFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { Visitor, parseSync } from "rolldown/utils"
import { expect, test } from "vitest"
import { FILES, ROOT } from "./repository.ts"

const SOURCES = FILES.filter((file) => file.endsWith(".ts"))

/** Folders from top to bottom. A folder may import itself and what its entry lists. */
const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  "cluster-tests": [
    "cli",
    "simulation",
    "node",
    "coordinator",
    "cql",
    "storage",
    "data",
    "runtime",
    "bench",
    "examples",
  ],
  bench: ["cli", "simulation", "node", "coordinator", "cql", "storage", "data", "runtime", "cluster-tests", "examples"],
  // The console runs in a browser. It can import only files that use nothing of Node.js, such as the types of responses.
  console: ["cli", "cql", "data"],
  cli: ["simulation", "node", "coordinator", "cql", "storage", "data", "runtime"],
  simulation: ["node", "coordinator", "cql", "storage", "data", "runtime"],
  node: ["coordinator", "cql", "storage", "data", "runtime"],
  coordinator: ["cql", "data", "runtime"],
  storage: ["data", "runtime"],
  // The native protocol serves connections of the ByteListener port.
  cql: ["data", "runtime/pure.ts", "runtime/bugs.ts", "runtime/byte-listener.ts"],
  data: ["runtime/pure.ts"],
  runtime: [],
}
/** These folders see the ports of runtime/, not their implementations. */
const PORTS_ONLY = new Set(["coordinator", "storage", "cql", "data"])

/** The parts of a folder from top to bottom, which is also their reading order. A part imports those below it. */
const PARTS: Readonly<Record<string, string>> = {
  cli: "main.ts simulate chaos sstables backup load nodetool view-command.ts import console local shell client cdc-command.ts sstable-dump.ts separate-copy-command.ts several-nodes.ts packaging options",
  simulation: "operator scenario embedded workloads checkers lasting testbeds cluster client public-types.ts",
  node: "kubernetes process admin local wiring operations metrics members migrations ports.ts metadata raft system-tables cdc security recording faults settings support launcher",
  coordinator:
    "statements explain guardrails damage conversions transactions moves purging repair node-coordinator.ts subscriptions batchlog paxos views indexes builds replica.ts scans reads counters hints writes requests cluster",
  "coordinator/views":
    "restart-checkpoint.ts computed jobs fills waits omissions stages view-manager.ts refresh scrub backfill outbox totals aggregates entries state",
  cql: "compile.ts matching preview transactions explain subscribe lifecycle describe roles rewrite schema fills views catalog writes constraints select select/sources select/run where expressions views/plan terms functions scripts java values protocol plan.ts copy-bound-values.ts forwarding-reply.ts request.ts audit-subject.ts request-observer.ts unexpected.ts virtual-table.ts permissions language metadata.ts errors.ts",
  "cql/views":
    "translate choose-plan.ts written-key compile.ts cassandra-view.ts unique-keys.ts unique refusals.ts draft.ts resolve lower clock emit place rewrite bind query limits.ts stored plan",
  storage:
    "open-store.ts open-log.ts store.ts store-operations.ts snapshot-rows.ts snapshot-cursor.ts snapshot-columns.ts snapshot-sources.ts apply read tables vectors jobs compaction memtable sstable log merge directory",
}

const isTest = (file: string): boolean => /\.(test|bench)\.ts$/.test(file)
const isTestHelper = (file: string): boolean => /\/testing(-[a-z-]+)?\.ts$/.test(file)

/** The files that `source` imports by a relative path: statically, dynamically, as types, or to export them again. */
function importsIn(file: string, source: string): string[] {
  const found: unknown[] = []
  new Visitor({
    ImportDeclaration: (node) => found.push(node.source.value),
    ExportAllDeclaration: (node) => found.push(node.source.value),
    ExportNamedDeclaration: (node) => found.push(node.source?.value),
    ImportExpression: (node) => found.push("value" in node.source ? node.source.value : undefined),
    TSImportType: (node) => found.push(node.source.value),
  }).visit(parseSync(file, source).program)
  return found
    .filter((path) => typeof path === "string" && path.startsWith("."))
    .map((path) => join(dirname(file), path as string))
}

const IMPORTS = new Map(
  SOURCES.filter((file) => !isTest(file)).map((file) => [
    file,
    importsIn(file, readFileSync(join(ROOT, file), "utf8")),
  ]),
)

test("every form of import is seen", () => {
  const source = `
    import {
      a,
    } from "../wrapped.ts"
    import type { B } from "./type.ts"
    import "./effect.ts"
    import { join } from "node:path"
    export { c } from "./again.ts"
    type D = import("./inline-type.ts").D
    export const e = async () => (await import("./dynamic.ts")).e
    // import { f } from "./comment.ts"
    export const g = "./text.ts"`
  expect(importsIn("x/y.ts", source)).toEqual([
    "wrapped.ts",
    "x/type.ts",
    "x/effect.ts",
    "x/again.ts",
    "x/inline-type.ts",
    "x/dynamic.ts",
  ])
})

test("imports point down the list of folders", () => {
  const wrong: string[] = []
  for (const [file, targets] of IMPORTS) {
    const folder = file.split("/")[0]!
    const allowed = MAY_IMPORT[folder]
    if (allowed === undefined) continue
    for (const target of targets) {
      const fits = [folder, ...allowed].some((entry) => target === entry || target.startsWith(`${entry}/`))
      const isSimulatedForTests = isTestHelper(file) && target.startsWith("runtime/simulated/")
      const isImplementation = PORTS_ONLY.has(folder) && /^runtime\/(real|simulated)\//.test(target)
      if (!fits || (isImplementation && !isSimulatedForTests)) wrong.push(`${file} imports ${target}`)
    }
  }
  expect(wrong).toEqual([])
})

test.each(Object.keys(PARTS))("inside %s, imports point down the list of its parts", (folder) => {
  const order = PARTS[folder]!.split(" ")
  const isInside = (file: string): boolean => file.startsWith(`${folder}/`)
  // A part within another, such as views/plan, comes later in the list.
  const levelOf = (file: string): number => order.findLastIndex((part) => `${file}/`.startsWith(`${folder}/${part}/`))
  const wrong: string[] = []
  for (const [file, targets] of IMPORTS) {
    if (!isInside(file) || isTestHelper(file)) continue
    if (levelOf(file) === -1) wrong.push(`${file} is in no listed part`)
    for (const target of targets.filter(isInside)) {
      if (levelOf(target) < levelOf(file)) wrong.push(`${file} imports ${target}`)
    }
  }
  expect(wrong).toEqual([])
  expect(order.filter((part) => !existsSync(join(ROOT, folder, part)))).toEqual([])
})

test("no import cycle, dynamic imports and types included", () => {
  const finished = new Set<string>()
  const cycles: string[] = []
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) cycles.push([...path.slice(path.indexOf(file)), file].join(" -> "))
    else if (!finished.has(file)) for (const target of IMPORTS.get(file) ?? []) visit(target, [...path, file])
    finished.add(file)
  }
  for (const file of IMPORTS.keys()) visit(file, [])
  expect(cycles).toEqual([])
})

test("at most three levels of folders", () => {
  expect(SOURCES.filter((file) => file.split("/").length > 4)).toEqual([])
})

test("every source file is in a known folder or at the top", () => {
  expect(SOURCES.filter((file) => file.includes("/") && MAY_IMPORT[file.split("/")[0]!] === undefined)).toEqual([])
})
