// `npm run test:long` runs each fixed part once. It then runs the campaigns in turn with fresh seeds for 30 minutes, but
// each at least once, and prints how much each has done. A failure ends the run and prints the command that replays it.
//
//   --list        prints the names of the parts and campaigns
//   --only TEXT   runs those whose names contain the text
//   --minutes N   sets the time of the campaigns
//
// With any option, fixed parts run only if --only names them.
//
// Every campaign begins at the first seed that none has run (seed-ledger.ts). In each round, every workload of the
// simulated clusters that matches `--workloads PATTERN` gets `--seconds` of CPU time. A seed takes between 0.05 and 5
// seconds.
import { spawnSync } from "node:child_process"
import { mkdtempSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { fileURLToPath } from "node:url"
import { parseArgs } from "node:util"
import { CAMPAIGNS, type Campaign } from "./campaigns.ts"
import { FIXED_PARTS } from "./fixed-parts.ts"
import { currentCommit, nextSeed, readLedger, withRange, writeLedger } from "./seed-ledger.ts"

/** The prefix of output lines that are printed even when their test passes. */
const REPORTED = "reported: "

const { values } = parseArgs({
  options: {
    list: { type: "boolean" },
    minutes: { type: "string" },
    only: { type: "string" },
    workloads: { type: "string", default: "" },
    seconds: { type: "string", default: "10" },
  },
})

const names = [...FIXED_PARTS, ...CAMPAIGNS].map(({ name }) => name).join("\n")
if (values.list === true) {
  console.log(names)
  process.exit(0)
}
const [minutes, seconds] = [Number(values.minutes ?? 30), Number(values.seconds)]
if (!(minutes > 0 && seconds > 0)) fail("--minutes and --seconds take positive numbers")
const hasJava = spawnSync("java", ["-version"]).status === 0
const campaigns = CAMPAIGNS.filter(
  ({ name, isScript = false }) =>
    (values.only === undefined ? !isScript : name.includes(values.only)) && (hasJava || !isScript),
)
const parts = FIXED_PARTS.filter(({ name }) =>
  values.only === undefined ? process.argv.length === 2 : name.includes(values.only),
)
if (parts.length + campaigns.length === 0) fail(`--only: no part has this name. The parts are:\n${names}`)

for (const { name, args, environment } of parts) {
  console.log(`== ${name}`)
  const env = { ...process.env, ALL_SEEDS: "1", ...environment }
  if (spawnSync(process.execPath, args, { env, stdio: "inherit" }).status !== 0)
    fail(`failed: ${name}; again with: npm run test:long -- --only "${name}"`)
}

function fail(message: string): never {
  console.error(message)
  process.exit(1)
}

/** The parts of vitest's JSON report that are used here. */
interface Report {
  readonly testResults: readonly {
    readonly assertionResults: readonly { readonly title: string; readonly status: string }[]
  }[]
}

/** Adds the seeds in the report to the ledger, and returns how many ran. */
function recordTests(report: Report, commit: string): number {
  const seeds = new Map<string, { readonly seed: number; readonly hasFailed: boolean }[]>()
  for (const { title, status } of report.testResults.flatMap(({ assertionResults }) => assertionResults)) {
    const [, workload, seed] = /^(.*), seed (\d+)$/.exec(title) ?? []
    if (workload === undefined || (status !== "passed" && status !== "failed")) continue
    seeds.set(workload, [...(seeds.get(workload) ?? []), { seed: Number(seed), hasFailed: status === "failed" }])
  }
  let ledger = readLedger()
  for (const [workload, runs] of seeds) {
    const numbers = runs.map(({ seed }) => seed)
    const failed = runs.filter(({ hasFailed }) => hasFailed).map(({ seed }) => seed)
    ledger = withRange(ledger, workload, { from: Math.min(...numbers), to: Math.max(...numbers), commit, failed })
  }
  writeLedger(ledger)
  return [...seeds.values()].flat().length
}

/** Adds a round to the ledger under the campaign's name, and returns its size. Its first seed replays a failure. */
function recordRound({ name, perRound }: Campaign, from: number, commit: string, hasFailed: boolean): number {
  writeLedger(withRange(readLedger(), name, { from, to: from + perRound - 1, commit, failed: hasFailed ? [from] : [] }))
  return perRound
}

const vitest = fileURLToPath(new URL("../../node_modules/vitest/vitest.mjs", import.meta.url))
const reports = mkdtempSync(join(tmpdir(), "belvedere-"))
const deadlineMs = performance.now() + minutes * 60_000
const done = new Map<string, number>()
for (let round = 0; campaigns.length > 0 && performance.now() < deadlineMs; round++) {
  for (const campaign of campaigns) {
    const isRequired = round === 0 && values.minutes === undefined
    if (!isRequired && performance.now() > deadlineMs) break
    const { hasTestPerSeed = false } = campaign
    const first = nextSeed(readLedger())
    const environment = { ALL_SEEDS: "1", ...campaign.environment(first, campaign.perRound, seconds) }
    const variables = Object.entries(environment).map(([key, value]) => `${key}=${value}`)
    const reportFile = join(reports, "report.json")
    const only = hasTestPerSeed
      ? ["-t", `(${values.workloads}).*, seed `, "--reporter=dot", "--reporter=json", `--outputFile.json=${reportFile}`]
      : []
    const commit = currentCommit()
    const script = [...campaign.files, "--seed", String(first), "--statements", String(campaign.perRound)]
    const run = spawnSync(
      process.execPath,
      campaign.isScript === true ? script : [vitest, "run", ...campaign.files, ...only],
      { env: { ...process.env, ...environment }, encoding: "utf8", maxBuffer: 256 * 1024 * 1024 },
    )
    const count = hasTestPerSeed
      ? recordTests(JSON.parse(readFileSync(reportFile, "utf8")) as Report, commit)
      : recordRound(campaign, first, commit, run.status !== 0)
    if (run.status !== 0) {
      console.error(run.stdout + run.stderr)
      fail(
        `failed: ${campaign.name}; again with: ${campaign.isScript === true ? `node ${script.join(" ")}` : `${variables.join(" ")} npx vitest run ${campaign.files.join(" ")}`}`,
      )
    }
    for (const [line] of campaign.log === undefined ? [] : run.stdout.matchAll(campaign.log)) console.log(line)
    done.set(campaign.name, (done.get(campaign.name) ?? 0) + count)
    console.log(`${campaign.name}: ${done.get(campaign.name)} ${campaign.unit}`)
    // Colour codes may precede the prefix.
    for (const line of run.stdout.split("\n"))
      if (line.includes(REPORTED)) console.log(`  ${line.slice(line.indexOf(REPORTED) + REPORTED.length)}`)
  }
}
rmSync(reports, { recursive: true })
console.log([...done].map(([name, count]) => `${name}: ${count}`).join("; "))
