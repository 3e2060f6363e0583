// `npm run test:planted [-- NAME...]` checks that the tests catch planted bugs. It plants each view or transaction
// bug in turn and prints the first test that fails. For each operator bug, it runs up to 500 seeds of the operator
// workload and prints the first that fails.
import { spawnSync } from "node:child_process"
import { readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { OPERATOR_BUGS } from "./operator-bugs.ts"
import { VIEW_BUGS } from "./view-bugs.ts"
import { TRANSACTION_BUGS } from "./transaction-bugs.ts"

interface Report {
  readonly testResults: readonly {
    readonly assertionResults: readonly { readonly status: string; readonly title: string }[]
  }[]
}

const ROOT = resolve(import.meta.dirname, "../..")
const names =
  process.argv.length > 2
    ? process.argv.slice(2)
    : [...VIEW_BUGS, ...TRANSACTION_BUGS, ...OPERATOR_BUGS].map(({ name }) => name)
for (const name of names) {
  const bug = OPERATOR_BUGS.find((each) => each.name === name)
  if (bug === undefined) catchByTest(name)
  else catchBySeed(name, bug.symptom)
}

function catchBySeed(name: string, symptom: RegExp): void {
  const planting = ["--import", "./cluster-tests/planted/plant.ts"]
  const args = ["node/launch.mjs", "simulate", "--workload", "operator", "--seeds", "500"]
  const { stdout, stderr } = spawnSync(process.execPath, [...planting, ...args], {
    cwd: ROOT,
    env: { ...process.env, PLANTED_BUG: name },
    timeout: 1_800_000,
    encoding: "utf8",
  })
  const [, seed, message = ""] = /^(seed \d+), .*FAILED.*\n.*\n(.*)/m.exec(stdout) ?? []
  const isCaught = symptom.test(message)
  console.log(`${name}: ${isCaught ? "caught by" : "NOT CAUGHT by"} ${seed ?? "any seed"}: ${message}${stderr}`)
  if (!isCaught) process.exitCode = 1
}

function catchByTest(name: string): void {
  const bug = [...VIEW_BUGS, ...TRANSACTION_BUGS].find((each) => each.name === name)
  if (bug === undefined) throw new Error(`there is no bug ${name}`)
  const [file, pattern = "."] = bug.test
  const report = join(tmpdir(), `belvedere-planted-${process.pid}.json`)
  const args = [
    "run",
    file,
    "-t",
    pattern,
    "--config",
    "cluster-tests/planted/vitest.config.ts",
    "--reporter",
    "json",
    "--outputFile",
    report,
  ]
  spawnSync(process.execPath, ["node_modules/vitest/vitest.mjs", ...args], {
    cwd: ROOT,
    env: { ...process.env, PLANTED_BUG: name },
    timeout: 600_000,
  })
  // A test file that fails to load reports no failed test, so it does not count as catching the bug.
  const tests = (JSON.parse(readFileSync(report, "utf8")) as Report).testResults.flatMap(
    ({ assertionResults }) => assertionResults,
  )
  rmSync(report)
  const red = tests.find(({ status }) => status === "failed")
  console.log(
    red === undefined ? `${name}: NOT CAUGHT by ${tests.length} tests of ${file}` : `${name}: caught by "${red.title}"`,
  )
  if (red === undefined) process.exitCode = 1
}
