// A schedule of faults, and the JSON file in which it is saved. Property names are part of the format.
//
//   {"version": 1, "seed": 7, "nodes": 3, "steps": [
//     {"waitMs": 0, "durationMs": 800, "faults": ["kill node2", "reply --applied --rate 20% --seed 41"]}]}
//
// The optional "dataCenters" and "racks" default to 1.
// Steps run one after another. Each waits, injects its faults, keeps them for its duration, and heals them.
import { readFileSync, writeFileSync } from "node:fs"
import { parseFault, splitArgs } from "../../../node/faults/fault-parser.ts"
import { type NamedNode, allNames, isNamed } from "../../../node/faults/node-names.ts"
import { type Layout, layoutOf, namedNodes } from "../../../node/members/local-layout.ts"

export const MIN_NODES = 3
export const MAX_NODES = 20
export const MAX_SEED = 2 ** 48
/** The longest time that a step or the command may be given. Timers overflow at 25 days. */
export const MAX_DURATION_MS = 7 * 86_400_000
const VERSION = 1
const PROCESS_VERBS = ["kill", "stop", "pause"] as const

export interface Step {
  readonly waitMs: number
  readonly durationMs: number
  /** Each is the arguments of `belvedere fault`, or `kill NAME` or `stop NAME`. */
  readonly faults: readonly string[]
}

export interface ClusterShape extends Partial<Layout> {
  readonly nodes: number
}

export interface Schedule extends ClusterShape {
  readonly seed: number
  /** Endless if it comes from a profile. */
  readonly steps: Iterable<Step>
}

export interface SavedSchedule extends Schedule {
  readonly steps: readonly Step[]
}

export function nodesOf(shape: ClusterShape): NamedNode[] {
  return namedNodes(layoutOf(shape), shape.nodes)
}

/** Returns the parts of a fault that acts on a node's process, or null for any other fault. */
export function processFault(fault: string): { verb: (typeof PROCESS_VERBS)[number]; node: string } | null {
  const [first, ...rest] = splitArgs(fault)
  const verb = PROCESS_VERBS.find((each) => each === first)
  return verb === undefined ? null : { verb, node: rest.join(" ") }
}

export function writeSchedule(path: string, { seed, nodes, dataCenters, racks, steps }: SavedSchedule): void {
  writeFileSync(path, `${JSON.stringify({ version: VERSION, seed, nodes, dataCenters, racks, steps }, null, 2)}\n`)
}

/** Throws an error that names the file and what is wrong with it. */
export function readSchedule(path: string): SavedSchedule {
  try {
    const given = fieldsOf(JSON.parse(readFileSync(path, "utf8")))
    if (given["version"] !== VERSION || !Array.isArray(given["steps"]))
      throw new Error(`expected a schedule with "version": ${VERSION} and a list of "steps"`)
    const nodes = integerField(given, "nodes", MIN_NODES, MAX_NODES)
    const shape = {
      nodes,
      ...("dataCenters" in given && { dataCenters: integerField(given, "dataCenters", 1, nodes) }),
      ...("racks" in given && { racks: integerField(given, "racks", 1, MAX_NODES) }),
    }
    const steps = given["steps"].map((step) => readStep(fieldsOf(step), nodesOf(shape)))
    return { seed: integerField(given, "seed", 0, Number.MAX_SAFE_INTEGER), ...shape, steps }
  } catch (error) {
    throw new Error(`${path}: ${(error as Error).message}`, { cause: error })
  }
}

function readStep(given: Record<string, unknown>, nodes: readonly NamedNode[]): Step {
  const { faults } = given
  if (!Array.isArray(faults) || !faults.every((fault) => typeof fault === "string"))
    throw new Error('"faults" must be a list of strings')
  for (const fault of faults) {
    const name = processFault(fault)?.node
    if (name === undefined) parseFault(splitArgs(fault), nodes)
    else if (!nodes.some((node) => isNamed(node, name)))
      throw new Error(`"${fault}" must name one of ${allNames(nodes).join(", ")}`)
  }
  return {
    waitMs: integerField(given, "waitMs", 0, MAX_DURATION_MS),
    durationMs: integerField(given, "durationMs", 0, MAX_DURATION_MS),
    faults,
  }
}

function fieldsOf(value: unknown): Record<string, unknown> {
  return typeof value === "object" ? { ...value } : {}
}

function integerField(given: Record<string, unknown>, name: string, min: number, max: number): number {
  const value = given[name]
  if (typeof value !== "number" || !Number.isInteger(value) || value < min || value > max)
    throw new Error(`"${name}" must be a whole number from ${min} to ${max}`)
  return value
}
