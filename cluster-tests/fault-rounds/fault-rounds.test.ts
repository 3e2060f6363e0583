// Nodes are killed, paused, slowed down and cut off under load; after each round everything that was promised is there.
// One round with each fault by default. FAULT_ROUNDS, SEED, FAULT_NODES and FAULT_LOADS (names, comma separated) by environment;
// `npm run test:long -- --only faults` does many. A failing round leaves its data behind and prints the command to look at it.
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
/** How long a fault lasts: in the long tier long enough that nodes are taken for down. */
const MOST_MS = ROUNDS === null ? 1000 : 4500
/** Small memtables and log files, so that flushes, compactions and log files that are used again are hit as well. */
const NODE_ARGUMENTS = [
  "--memtable-space",
  "1",
  "--commitlog-segment-size",
  "1",
  "--commitlog-total-space",
  "16",
  "--no-auto-snapshot",
]

test(
  "what was promised holds through faults",
  async () => {
    const random = new SimulatedRandom(SEED)
    const nodes = Number(process.env["FAULT_NODES"] ?? (ROUNDS === null ? 3 : 3 + random.below(3)))
    const cluster = await startCluster({ nodes, nodeArguments: NODE_ARGUMENTS })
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
        log.push(`round ${round} of seed ${SEED}: ${await rounds.run(faults, MOST_MS)}`)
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
  },
  120_000 + (ROUNDS ?? 0) * 180_000,
)
