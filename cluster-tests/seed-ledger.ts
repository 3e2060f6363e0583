// Which seeds of which simulated workload were run at which commit, added up over all runs of `npm run test:long`.
//
// seeds.json: { workload: [{ from, to, commit, failed }] }, the newest last. `commit` ends with + when the tree had changes.
// docs/internals/testing.md has a table of it between two marks, written along.
import { execFileSync } from "node:child_process"
import { readFileSync, writeFileSync } from "node:fs"
import { fileURLToPath } from "node:url"

export interface SeedRange {
  readonly from: number
  readonly to: number
  readonly commit: string
  /** Those that found something wrong. */
  readonly failed: readonly number[]
}

export type SeedLedger = Readonly<Record<string, readonly SeedRange[]>>

const LEDGER = fileURLToPath(new URL("seeds.json", import.meta.url))
const TESTING = fileURLToPath(new URL("../docs/internals/testing.md", import.meta.url))
const TABLE = /(<!-- seeds -->\n)[^]*?(<!-- \/seeds -->)/

export function readLedger(): SeedLedger {
  return JSON.parse(readFileSync(LEDGER, "utf8")) as SeedLedger
}

export function writeLedger(ledger: SeedLedger): void {
  const workloads = Object.entries(ledger).map(
    ([name, ranges]) =>
      `  ${JSON.stringify(name)}: [\n${ranges.map((range) => `    ${JSON.stringify(range)}`).join(",\n")}\n  ]`,
  )
  writeFileSync(LEDGER, `{\n${workloads.join(",\n")}\n}\n`)
  writeFileSync(
    TESTING,
    readFileSync(TESTING, "utf8").replace(TABLE, (_, start: string, end: string) => `${start}${tableOf(ledger)}${end}`),
  )
}

/** The first seed that no workload has run. */
export function nextSeed(ledger: SeedLedger): number {
  return (
    1 +
    Math.max(
      0,
      ...Object.values(ledger)
        .flat()
        .map(({ to }) => to),
    )
  )
}

/** A range that continues the last one at the same commit becomes part of it. */
export function withRange(ledger: SeedLedger, workload: string, range: SeedRange): SeedLedger {
  const ranges = ledger[workload] ?? []
  const last = ranges.at(-1)
  const continues = last !== undefined && last.commit === range.commit && last.to + 1 === range.from
  const merged = continues
    ? [...ranges.slice(0, -1), { ...last, to: range.to, failed: [...last.failed, ...range.failed] }]
    : [...ranges, range]
  return { ...ledger, [workload]: merged }
}

export function tableOf(ledger: SeedLedger): string {
  const count = (ranges: readonly SeedRange[]): number => ranges.reduce((sum, { from, to }) => sum + to - from + 1, 0)
  const all = Object.values(ledger).flat()
  const commit = all.toSorted((a, b) => a.to - b.to).at(-1)?.commit ?? ""
  const rows = Object.entries(ledger).map(([name, ranges]) => [
    name,
    count(ranges),
    count(ranges.filter((range) => range.commit === commit)),
    ranges.flatMap(({ failed }) => failed).length,
  ])
  rows.push([
    "all",
    count(all),
    count(all.filter((range) => range.commit === commit)),
    all.flatMap(({ failed }) => failed).length,
  ])
  const lines = rows.map((row) => `| ${row.join(" | ")} |`)
  return [
    "",
    `| workload | seeds | of them at ${commit} | that found something |`,
    "|---|---|---|---|",
    ...lines,
    "",
    "",
  ].join("\n")
}

/** Of the files that were run. What this file writes is no change. */
export function currentCommit(): string {
  const git = (...words: string[]): string =>
    execFileSync("git", words, { encoding: "utf8", cwd: fileURLToPath(new URL("..", import.meta.url)) }).trim()
  const changes = git("status", "--porcelain", "--untracked-files=no")
    .split("\n")
    .filter((line) => line !== "" && !/(seeds\.json|docs\/testing\.md)$/.test(line))
  return git("rev-parse", "--short=10", "HEAD") + (changes.length > 0 ? "+" : "")
}
