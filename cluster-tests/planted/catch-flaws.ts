// `npm run test:planted [-- NAME...]`: plants each flaw of views in turn, and prints the first test that goes red.
import { spawnSync } from "node:child_process"
import { readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { VIEW_FLAWS } from "./view-flaws.ts"

interface Report {
  readonly testResults: readonly { readonly assertionResults: readonly { readonly status: string; readonly title: string }[] }[]
}

const names = process.argv.length > 2 ? process.argv.slice(2) : VIEW_FLAWS.map(({ name }) => name)
for (const name of names) {
  const flaw = VIEW_FLAWS.find((each) => each.name === name)
  if (flaw === undefined) throw new Error(`there is no flaw ${name}`)
  const [file, pattern = "."] = flaw.test
  const report = join(tmpdir(), `belvedere-planted-${process.pid}.json`)
  const words = ["run", file, "-t", pattern, "--config", "vitest.planted.config.ts", "--reporter", "json", "--outputFile", report]
  spawnSync(process.execPath, ["node_modules/vitest/vitest.mjs", ...words], {
    cwd: resolve(import.meta.dirname, "../.."), env: { ...process.env, PLANTED_BUG: name }, timeout: 600_000,
  })
  // A file that does not load has no test that failed, and catches nothing.
  const tests = (JSON.parse(readFileSync(report, "utf8")) as Report).testResults.flatMap(({ assertionResults }) => assertionResults)
  rmSync(report)
  const red = tests.find(({ status }) => status === "failed")
  console.log(red === undefined ? `${name}: NOT CAUGHT by ${tests.length} tests of ${file}` : `${name}: caught by "${red.title}"`)
  if (red === undefined) process.exitCode = 1
}
