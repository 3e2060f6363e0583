// The parts of `npm run test:long` that run in rounds, each with further seeds.
import { globSync, readFileSync } from "node:fs"

export interface Campaign {
  readonly name: string
  readonly files: readonly string[]
  /** What `perRound` counts, for the progress report. */
  readonly unit: string
  readonly perRound: number
  readonly environment: (firstSeed: number, count: number, seconds: number) => Readonly<Record<string, string>>
  /** Matches the output that is printed even when the campaign succeeds. */
  readonly log?: RegExp
  /**
   * The campaign is a script that takes --seed and --statements and starts a real Cassandra. It needs Java, and runs
   * only when `--only` names it, because a rare known difference would otherwise end the whole run.
   */
  readonly isScript?: boolean
  /** Only the tests named "workload, seed N" are run, and the ledger records each workload separately. */
  readonly hasTestPerSeed?: boolean
}

/** The random tests of simulated clusters that need no other database as an oracle. */
const SIMULATED = globSync("cluster-tests/*/*.test.ts", { exclude: ["cluster-tests/{sql-views,postgresql}"] }).filter(
  (file) => readFileSync(file, "utf8").includes("forSeeds("),
)

export const CAMPAIGNS: readonly Campaign[] = [
  {
    name: "simulated clusters",
    files: SIMULATED,
    unit: "seeds",
    perRound: 500,
    hasTestPerSeed: true,
    environment: (first, count, seconds) => ({
      SIMULATION_FIRST_SEED: String(first),
      SIMULATION_SEEDS: String(count),
      SIMULATION_SECONDS: String(seconds),
    }),
  },
  {
    name: "views against SQLite",
    files: ["cluster-tests/sql-views"],
    unit: "seeds",
    perRound: 10,
    hasTestPerSeed: true,
    environment: (first, count) => ({ SIMULATION_FIRST_SEED: String(first), SIMULATION_SEEDS: String(count) }),
  },
  {
    name: "drawn scenarios",
    files: ["simulation/scenario/simulate.slow.test.ts"],
    unit: "seeds",
    perRound: 80,
    hasTestPerSeed: true,
    environment: (first, count) => ({ SIMULATION_FIRST_SEED: String(first), SIMULATION_SEEDS: String(count) }),
  },
  {
    name: "protocol fuzz",
    files: ["cql/protocol/fuzz.test.ts"],
    unit: "conversations",
    perRound: 100_000,
    environment: (first, count) => ({ FUZZ_SEED: String(first), FUZZ_COUNT: String(count) }),
  },
  {
    name: "growing and shrinking",
    files: ["cluster-tests/membership/grow-and-shrink.processes.test.ts"],
    unit: "times from three nodes to six and back",
    perRound: 1,
    environment: () => ({ GROW_TO: "6", GROW_ROWS: "20000" }),
    log: /(add|remove|replace)\b.*: [\d.]+ s/g,
  },
  {
    name: "Raft",
    files: ["node/raft/raft.test.ts"],
    unit: "seeds",
    perRound: 2000,
    environment: (first, count) => ({ RAFT_FIRST_SEED: String(first), RAFT_SEEDS: String(count) }),
  },
  {
    name: "backups",
    files: ["cluster-tests/backup/backup.processes.test.ts"],
    unit: "restores into another size",
    perRound: 1,
    environment: (first) => ({ BACKUP_SIZES: ["3,5", "5,2", "2,3"][first % 3] as string }),
  },
  {
    name: "damaged frames before login",
    files: ["cluster-tests/security/network-surface.processes.test.ts"],
    unit: "frames",
    perRound: 1_000_000,
    environment: (first, count) => ({ SEED: String(first), DAMAGED_FRAMES: String(count) }),
  },
  {
    name: "statement fuzz",
    files: ["cluster-tests/cql/fuzz.slow.test.ts"],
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
    files: ["cluster-tests/generator"],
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
    files: ["cluster-tests/oracle/generated.ts"],
    unit: "statements that answer alike",
    perRound: 20_000,
    isScript: true,
    environment: () => ({}),
    log: /^Cassandra .*$/gm,
  },
  {
    name: "storage model",
    files: ["storage/model.slow.test.ts"],
    unit: "histories",
    perRound: 2000,
    environment: (_first, count) => ({ BELVEDERE_RUNS: String(count) }),
  },
  {
    name: "crashes of the simulated disk",
    files: ["storage/crash.slow.test.ts"],
    unit: "seeds of every operation in every mode, by kill and by loss of power",
    perRound: 3,
    environment: (first, count) => ({ CRASH_SEED: String(first), CRASH_SEEDS: String(count) }),
  },
  {
    name: "large deletions under views",
    files: ["cluster-tests/views/large-deletions.slow.test.ts"],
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
    files: ["storage/disk-errors.slow.test.ts"],
    unit: "sweeps of every operation, each with one of six errors",
    perRound: 2,
    environment: (first, count) => ({ REFUSAL_SWEEP: String(first), REFUSAL_SWEEPS: String(count) }),
  },
  {
    name: "views on real nodes",
    files: ["cluster-tests/views/view-updates.long.test.ts"],
    unit: "conflicting writes under faults",
    perRound: 200_000,
    environment: (first, count) => ({ SEED: String(first), VIEW_UPDATES: String(count) }),
  },
  {
    name: "kill -9 under load",
    files: ["cluster-tests/recovery/kill-rounds.processes.test.ts"],
    unit: "rounds",
    perRound: 10,
    environment: (first, count) => ({ SEED: String(first), KILL_ROUNDS: String(count) }),
  },
  {
    name: "kill -9 under load, commitlog_sync batch",
    files: ["cluster-tests/recovery/kill-rounds.processes.test.ts"],
    unit: "rounds",
    perRound: 10,
    environment: (first, count) => ({ SEED: String(first), KILL_ROUNDS: String(count), KILL_SYNC: "batch" }),
  },
  {
    name: "faults under load",
    files: ["cluster-tests/fault-rounds"],
    unit: "rounds of kill -9, pause, lag and partition",
    perRound: 10,
    environment: (first, count) => ({ SEED: String(first), FAULT_ROUNDS: String(count) }),
    log: /round \d+ of seed .*/g,
  },
]
