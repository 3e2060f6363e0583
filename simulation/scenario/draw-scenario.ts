// The scenario of a seed. As in swarm testing (Groce and others, 2012), a seed first draws which kinds of fault there
// are at all:
// a few kinds again and again reach states that an even mix of all does not.
import type { Random } from "../../runtime/random.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { Environment, type Knobs } from "../cluster/environment.ts"
import { WORKLOADS } from "../workloads/find-workload.ts"
import { scenarioText } from "./parse-scenario.ts"

export interface DrawOptions {
  /** The least and the most; 3 to 7 unless told. */
  readonly nodes?: readonly [number, number]
  /** Absent: one of ours, each in turn as seeds go up. */
  readonly workloads?: readonly string[]
  /** 4 unless told. */
  readonly faults?: number
  /** In place of those drawn. */
  readonly knobs?: Partial<Knobs>
}

interface FaultKind {
  readonly fits?: (knobs: Knobs) => boolean
  /** The lines that begin and end it. */
  readonly lines: (node: string, some: string, random: Random) => readonly [string, string]
}

const hasPeers = ({ nodes }: Knobs): boolean => nodes > 1
const FAULT_KINDS: readonly FaultKind[] = [
  { lines: (_, some) => [`kill ${some}`, `start ${some}`] },
  // In periodic mode nothing is promised of the last writes.
  { fits: ({ sync }) => sync !== "periodic", lines: (_, some) => [`power-loss ${some}`, `start ${some}`] },
  { lines: (node) => [`stop ${node}`, `start ${node}`] },
  { lines: (node) => [`pause ${node}`, `resume ${node}`] },
  { fits: hasPeers, lines: (_, some) => [`partition ${some}`, "heal"] },
  { fits: hasPeers, lines: (node) => [`partition ${node} --one-way`, "heal"] },
  { lines: (_, __, random) => [`delay ${50 + random.below(200)}ms±50ms`, "heal"] },
  { lines: (_, __, random) => [`drop ${1 + random.below(30)}%`, "heal"] },
  {
    lines: (node, _, random) => [
      `clock ${node} ${random.below(2) === 0 ? "+" : "-"}${1 + random.below(3000)}ms`,
      "heal",
    ],
  },
  { lines: (node, _, random) => [`disk-slow ${node} ${10 + random.below(300)}ms`, "heal"] },
  { lines: (node) => [`flush ${node}`, `compact ${node}`] },
]

/** The text of a scenario file. */
export function drawScenario(
  seed: number,
  { nodes: [least, most] = [3, 7], workloads, faults = 4, knobs: fixed }: DrawOptions = {},
): string {
  const random = new SimulatedRandom(`faults ${seed}`)
  const { knobs } = new Environment(seed, { nodes: least + random.below(most - least + 1), ...fixed })
  const pick = <T>(choices: readonly T[]): T => choices[random.below(choices.length)] as T
  const possible = FAULT_KINDS.filter(({ fits }) => fits?.(knobs) ?? true)
  const kinds = [pick(possible), ...possible.filter(() => random.below(3) === 0)]
  const node = (): string => `node${1 + random.below(knobs.nodes)}`
  const loads = workloads ?? [[...WORKLOADS.keys()][seed % WORKLOADS.size] as string]
  const lines = [`load ${loads.map((name) => (/\s/.test(name) ? `"${name}"` : name)).join(" ")}`]
  for (let left = faults; left > 0; left--) {
    const some = new Set(Array.from({ length: 1 + random.below(Math.max(1, knobs.nodes - 1)) }, node))
    const [begin, end] = pick(kinds).lines(node(), [...some].toSorted().join(","), random)
    lines.push(`wait ${1 + random.below(500)}ms`, begin, `wait ${1 + random.below(pick([100, 1000, 5000]))}ms`)
    // A fault of links, clocks or disks may last into the next one.
    if (end !== "heal" || random.below(3) > 0) lines.push(end)
  }
  return scenarioText(knobs, [...lines, "check"])
}
