// `npm run test:long -- --minutes N` runs each campaign in turn with fresh seeds until the time is up, and prints how
// much each has done. A failure ends the run and prints the command that replays it.
//
// Simulated clusters resume at the seed where the previous run ended (seed-ledger.ts). In each round, every workload
// that matches `--workloads PATTERN` gets `--seconds` of CPU time. A seed takes between 0.05 and 5 seconds.
import { spawnSync } from "node:child_process"
import { mkdtempSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { fileURLToPath } from "node:url"
import { parseArgs } from "node:util"
import { currentCommit, nextSeed, readLedger, withRange, writeLedger } from "./seed-ledger.ts"

interface Campaign {
  readonly name: string
  readonly file: string
  /** What `perRound` counts, for the progress report. */
  readonly unit: string
  readonly perRound: number
  readonly environment: (firstSeed: number, count: number) => Readonly<Record<string, string>>
  /** Matches the output that is printed even when the campaign succeeds. */
  readonly log?: RegExp
  /**
   * The campaign is a script that takes --seed and --statements and starts a real Cassandra. It needs Java, and runs
   * only when `--only` names it, because a rare known difference would otherwise end the whole run.
   */
  readonly isScript?: boolean
  /** Only the tests named "workload, seed N" are run, and their results are recorded in the ledger. */
  readonly isInLedger?: boolean
}

/** The prefix of output lines that are printed even when their test passes. */
const REPORTED = "reported: "

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "30" },
    only: { type: "string" },
    workloads: { type: "string", default: "" },
    seconds: { type: "string", default: "10" },
  },
})

const CAMPAIGNS: readonly Campaign[] = [
  {
    name: "simulated clusters",
    file: "cluster-tests/simulated",
    unit: "seeds",
    perRound: 500,
    isInLedger: true,
    environment: (first, count) => ({
      SIMULATION_FIRST_SEED: String(first),
      SIMULATION_SEEDS: String(count),
      SIMULATION_SECONDS: values.seconds,
    }),
  },
  {
    name: "views against SQLite",
    file: "cluster-tests/sql-views",
    unit: "seeds",
    perRound: 10,
    isInLedger: true,
    environment: (first, count) => ({ SIMULATION_FIRST_SEED: String(first), SIMULATION_SEEDS: String(count) }),
  },
  {
    name: "drawn scenarios",
    file: "simulation/scenario/simulate.test.ts",
    unit: "seeds",
    perRound: 80,
    isInLedger: true,
    environment: (first, count) => ({ SIMULATION_FIRST_SEED: String(first), SIMULATION_SEEDS: String(count) }),
  },
  {
    name: "protocol fuzz",
    file: "cql/protocol/fuzz.test.ts",
    unit: "conversations",
    perRound: 100_000,
    environment: (first, count) => ({ FUZZ_SEED: String(first), FUZZ_COUNT: String(count) }),
  },
  {
    name: "release",
    file: "cluster-tests/release",
    unit: "times the standalone file, the manual, a rolling restart and an upgrade",
    perRound: 1,
    environment: () => ({ RELEASE_TESTS: "1" }),
  },
  {
    name: "growing and shrinking",
    file: "cluster-tests/processes/grow-and-shrink.test.ts",
    unit: "times from three nodes to six and back",
    perRound: 1,
    environment: () => ({ GROW_TO: "6", GROW_ROWS: "20000" }),
    log: /(add|remove|replace)\b.*: [\d.]+ s/g,
  },
  {
    name: "Raft",
    file: "node/raft/raft.test.ts",
    unit: "seeds",
    perRound: 2000,
    environment: (first, count) => ({ RAFT_FIRST_SEED: String(first), RAFT_SEEDS: String(count) }),
  },
  {
    name: "backups",
    file: "cluster-tests/processes/backup.test.ts",
    unit: "restores into another size",
    perRound: 1,
    environment: (first) => ({ BACKUP_SIZES: ["3,5", "5,2", "2,3"][first % 3] as string }),
  },
  {
    name: "damaged frames before login",
    file: "cluster-tests/processes/network-surface.test.ts",
    unit: "frames",
    perRound: 1_000_000,
    environment: (first, count) => ({ SEED: String(first), DAMAGED_FRAMES: String(count) }),
  },
  {
    name: "statement fuzz",
    file: "cluster-tests/cql/fuzz.test.ts",
    unit: "damaged statements, each number through the parser and through a node",
    perRound: 100_000,
    environment: (first, count) => ({
      CQL_FUZZ_SEED: String(first),
      CQL_FUZZ_PARSES: String(count),
      CQL_FUZZ_STATEMENTS: String(count),
    }),
  },
  {
    name: "valid statements",
    file: "cluster-tests/generator",
    unit: "valid statements on one node, and a tenth as many on three",
    perRound: 100_000,
    environment: (first, count) => ({
      GENERATOR_SEED: String(first),
      GENERATOR_STATEMENTS: String(count),
      GENERATOR_CLUSTER_STATEMENTS: String(count / 10),
      GENERATOR_REPORT: "1",
    }),
  },
  {
    name: "statements on a real Cassandra",
    file: "cluster-tests/oracle/generated.ts",
    unit: "statements that answer alike",
    perRound: 20_000,
    isScript: true,
    environment: () => ({}),
    log: /^Cassandra .*$/gm,
  },
  {
    name: "storage model",
    file: "storage/model.test.ts",
    unit: "histories",
    perRound: 2000,
    environment: (_first, count) => ({ BELVEDERE_RUNS: String(count) }),
  },
  {
    name: "crashes of the simulated disk",
    file: "storage/crash.test.ts",
    unit: "seeds of every operation in every mode, by kill and by loss of power",
    perRound: 3,
    environment: (first, count) => ({ CRASH_SEED: String(first), CRASH_SEEDS: String(count) }),
  },
  {
    name: "large deletions under views",
    file: "cluster-tests/engine/large-deletions.test.ts",
    unit: "histories, and one with a crash at every disk operation",
    perRound: 500,
    environment: (first, count) => ({
      SIMULATION_FIRST_SEED: String(first),
      SIMULATION_SEEDS: String(count),
      CRASH_SEEDS: "1",
    }),
  },
  {
    name: "refusals of the simulated disk",
    file: "storage/disk-errors.test.ts",
    unit: "sweeps of every operation, each with one of six errors",
    perRound: 2,
    environment: (first, count) => ({ REFUSAL_SWEEP: String(first), REFUSAL_SWEEPS: String(count) }),
  },
  {
    name: "views on real nodes",
    file: "cluster-tests/processes/view-updates.test.ts",
    unit: "conflicting writes under faults",
    perRound: 200_000,
    environment: (first, count) => ({ SEED: String(first), VIEW_UPDATES: String(count) }),
  },
  {
    name: "kill -9 under load",
    file: "cluster-tests/processes/kill-rounds.test.ts",
    unit: "rounds",
    perRound: 10,
    environment: (first, count) => ({ SEED: String(first), KILL_ROUNDS: String(count) }),
  },
  {
    name: "kill -9 under load, commitlog_sync batch",
    file: "cluster-tests/processes/kill-rounds.test.ts",
    unit: "rounds",
    perRound: 10,
    environment: (first, count) => ({ SEED: String(first), KILL_ROUNDS: String(count), KILL_SYNC: "batch" }),
  },
  {
    name: "faults under load",
    file: "cluster-tests/fault-rounds",
    unit: "rounds of kill -9, pause, lag and partition",
    perRound: 10,
    environment: (first, count) => ({ SEED: String(first), FAULT_ROUNDS: String(count) }),
    log: /round \d+ of seed .*/g,
  },
]

const minutes = Number(values.minutes)
if (!(minutes > 0 && Number(values.seconds) > 0)) throw new Error("--minutes and --seconds take positive numbers")
const hasJava = spawnSync("java", ["-version"]).status === 0
const campaigns = CAMPAIGNS.filter(
  ({ name, isScript = false }) =>
    (values.only === undefined ? !isScript : name.includes(values.only)) && (hasJava || !isScript),
)
if (campaigns.length === 0)
  throw new Error(
    `--only: no campaign has this name; the campaigns are: ${CAMPAIGNS.map(({ name }) => name).join(", ")}`,
  )

/** The parts of vitest's JSON report that are used here. */
interface Report {
  readonly testResults: readonly {
    readonly assertionResults: readonly { readonly title: string; readonly status: string }[]
  }[]
}

/** Adds the seeds in the report to the ledger, and returns how many ran. */
function record(report: Report, commit: string): number {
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

const vitest = fileURLToPath(new URL("../node_modules/vitest/vitest.mjs", import.meta.url))
const reports = mkdtempSync(join(tmpdir(), "belvedere-"))
const deadlineMs = performance.now() + minutes * 60_000
const done = new Map<string, number>()
for (let round = 0; performance.now() < deadlineMs; round++) {
  for (const campaign of campaigns) {
    if (performance.now() > deadlineMs) break
    const { isInLedger = false } = campaign
    const first = isInLedger ? nextSeed(readLedger()) : 1 + round * campaign.perRound
    const environment = campaign.environment(first, campaign.perRound)
    const variables = Object.entries(environment).map(([key, value]) => `${key}=${value}`)
    const reportFile = join(reports, "report.json")
    const only = isInLedger
      ? ["-t", `(${values.workloads}).*, seed `, "--reporter=dot", "--reporter=json", `--outputFile.json=${reportFile}`]
      : []
    const commit = currentCommit()
    const script = [campaign.file, "--seed", String(first), "--statements", String(campaign.perRound)]
    const run = spawnSync(
      process.execPath,
      campaign.isScript === true ? script : [vitest, "run", campaign.file, "--test-timeout", "3600000", ...only],
      { env: { ...process.env, ...environment }, encoding: "utf8", maxBuffer: 256 * 1024 * 1024 },
    )
    const count = isInLedger
      ? record(JSON.parse(readFileSync(reportFile, "utf8")) as Report, commit)
      : campaign.perRound
    if (run.status !== 0) {
      console.error(run.stdout + run.stderr)
      console.error(
        `failed: ${campaign.name}; again with: ${campaign.isScript === true ? `node ${script.join(" ")}` : `${variables.join(" ")} npx vitest run ${campaign.file}`}`,
      )
      process.exit(1)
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
