// Kills, pauses, slows down and partitions nodes under load, and checks each workload's guarantees after every round.
// By default, one round runs with every kind of fault; `npm run test:long -- --only faults` runs many. A failing round
// keeps its data and prints the command to inspect it.
//
// Environment variables: FAULT_ROUNDS, SEED, FAULT_NODES and FAULT_LOADS (comma-separated workload names).
import { test } from "vitest"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { startCluster } from "../processes/cluster.ts"
import { Batches } from "../../simulation/workloads/batches.ts"
import { Counters } from "../../simulation/workloads/counters.ts"
import { FAULT_KINDS } from "./faults.ts"
import { Increments } from "../../simulation/workloads/increments.ts"
import { Registers } from "../../simulation/workloads/registers.ts"
import { FaultRounds } from "./rounds.ts"
import { Truncations } from "../../simulation/workloads/truncations.ts"
import type { Workload } from "../../simulation/workloads/workload.ts"

const WORKLOADS: Readonly<Record<string, () => Workload>> = {
  registers: () => new Registers(),
  increments: () => new Increments(),
  counters: () => new Counters(),
  batches: () => new Batches(),
  truncations: () => new Truncations(),
}

const ROUNDS = process.env["FAULT_ROUNDS"] === undefined ? null : Number(process.env["FAULT_ROUNDS"])
const SEED = Number(process.env["SEED"] ?? 1)
const LOADS = process.env["FAULT_LOADS"]?.split(",") ?? Object.keys(WORKLOADS)
/** The maximum duration of a fault. In the long tier it is long enough for nodes to be marked as down. */
const MAX_FAULT_MS = ROUNDS === null ? 1000 : 4500
/** Small memtables and commit log segments, so that faults also hit flushes, compactions and recycled segments. */
const NODE_ARGUMENTS = [
  "--memtable-space",
  "1",
  "--commitlog-segment-size",
  "1",
  "--commitlog-total-space",
  "16",
  "--no-auto-snapshot",
]

test("the workloads' guarantees hold under faults", { timeout: 600_000 + (ROUNDS ?? 0) * 180_000 }, async () => {
  const random = new SimulatedRandom(SEED)
  const nodes = Number(process.env["FAULT_NODES"] ?? (ROUNDS === null ? 3 : 3 + random.below(3)))
  const cluster = await startCluster({ nodes, hasDefaultTimeouts: true, nodeArguments: NODE_ARGUMENTS })
  const workloads = LOADS.map((name) => WORKLOADS[name]!())
  const rounds = new FaultRounds(cluster, workloads, random)
  const log = [`seed ${SEED}, ${nodes} nodes`]
  try {
    await rounds.begin(3)
    for (let round = 1; round <= (ROUNDS ?? 1); round++) {
      const faults =
        ROUNDS === null
          ? FAULT_KINDS
          : Array.from({ length: 1 + random.below(3) }, () => FAULT_KINDS[random.below(FAULT_KINDS.length)]!)
      log.push(`round ${round} of seed ${SEED}: ${await rounds.run(faults, MAX_FAULT_MS)}`)
      if (ROUNDS !== null) console.log(log.at(-1))
    }
  } catch (error) {
    rounds.end()
    throw new Error(`${(error as Error).message}\n\n${log.join("\n")}\nits data: ${await cluster.keep()}`, {
      cause: error,
    })
  }
  rounds.end()
  await cluster.stop()
})
