// Records which seeds of each workload `npm run test:long` has run, so that the next run uses fresh ones.
//
// seeds.json: { workload: [{ from, to, commit, failed }] }, newest last. `commit` ends with + if the tree had changes.
import { execFileSync } from "node:child_process"
import { readFileSync, writeFileSync } from "node:fs"
import { fileURLToPath } from "node:url"

export interface SeedRange {
  readonly from: number
  readonly to: number
  readonly commit: string
  /** The seeds that failed. */
  readonly failed: readonly number[]
}

export type SeedLedger = Readonly<Record<string, readonly SeedRange[]>>

const LEDGER = fileURLToPath(new URL("seeds.json", import.meta.url))

export function readLedger(): SeedLedger {
  return JSON.parse(readFileSync(LEDGER, "utf8")) as SeedLedger
}

export function writeLedger(ledger: SeedLedger): void {
  const workloads = Object.entries(ledger).map(
    ([name, ranges]) =>
      `  ${JSON.stringify(name)}: [\n${ranges.map((range) => `    ${JSON.stringify(range)}`).join(",\n")}\n  ]`,
  )
  writeFileSync(LEDGER, `{\n${workloads.join(",\n")}\n}\n`)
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

/** Adds a range to a workload. If it continues the previous range at the same commit, the two are merged. */
export function withRange(ledger: SeedLedger, workload: string, range: SeedRange): SeedLedger {
  const ranges = ledger[workload] ?? []
  const last = ranges.at(-1)
  const continues = last !== undefined && last.commit === range.commit && last.to + 1 === range.from
  const merged = continues
    ? [...ranges.slice(0, -1), { ...last, to: range.to, failed: [...last.failed, ...range.failed] }]
    : [...ranges, range]
  return { ...ledger, [workload]: merged }
}

/** The checked-out commit, with + appended if any tracked file other than the ledger is modified. */
export function currentCommit(): string {
  const git = (...args: string[]): string =>
    execFileSync("git", args, { encoding: "utf8", cwd: fileURLToPath(new URL("../..", import.meta.url)) }).trim()
  const changes = git("status", "--porcelain", "--untracked-files=no")
    .split("\n")
    .filter((line) => line !== "" && !line.endsWith("seeds.json"))
  return git("rev-parse", "--short=10", "HEAD") + (changes.length > 0 ? "+" : "")
}
