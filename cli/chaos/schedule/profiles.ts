// Generates the schedule of a profile from a seed.
//
// A profile has one or two lists of faults, and each step takes one fault from each list. A list is used up in random
// order before any of its faults repeats. Steps start short, so that a brief command meets several faults, and grow
// until they outlast request timeouts and the failure detector. Steering adds a fault for suspect writes to each step.
import { type NamedNode, dataCentersOf } from "../../../node/faults/node-names.ts"
import type { Random } from "../../../runtime/random.ts"
import { IS_WINDOWS } from "../../../runtime/real/windows-files.ts"
import { SimulatedRandom } from "../../../runtime/simulated/simulated-random.ts"
import { type ClusterShape, type Schedule, type Step, nodesOf } from "./schedule.ts"

/** The random choices for one fault. `node` and `peer` differ. */
interface Choices {
  readonly node: string
  readonly peer: string
  /** The data centre of `node`, and the next one. */
  readonly dataCenter: string
  readonly nextDataCenter: string
  readonly delayMs: number
  /** The options that limit a reply rule to some of the requests. */
  readonly rate: string
}

type Template = (choices: Choices) => string

const FIRST_DURATION_MS = 600
const DURATION_GROWTH_MS = 300
const LONGEST_DURATION_MS = 8000
/** Well below the 2 s after which writes, and the requests of some drivers, time out. */
const SURVIVABLE_PAUSE_MS = 400

const slowNetwork: Template = ({ delayMs }) => `delay ${Math.ceil(delayMs / 4)}ms+-3ms`
const slowLink: Template = ({ node, peer, delayMs }) => `delay ${delayMs}ms ${node}-${peer}`
const slowDisk: Template = ({ node, delayMs }) => `disk-slow ${node} ${Math.ceil(delayMs / 2)}ms`
const slowReplies: Template = ({ delayMs, rate }) => `reply --delay ${2 * delayMs}ms ${rate}`
const narrowLink: Template = ({ node, peer }) => `bandwidth 200kbit ${node}-${peer}`
const cutLink: Template = ({ node, peer }) => `partition ${node} ${peer}`
/** Windows cannot pause a process. */
const pause: Template = IS_WINDOWS ? slowLink : ({ node }) => `pause ${node}`

const REPLIES: readonly Template[] = [
  "--applied",
  "--applied",
  "--applied-on 1",
  "--error WriteTimeout",
  "--error Unavailable",
  "--error Overloaded",
].map(
  (effect) =>
    ({ rate }) =>
      `reply ${effect} ${rate}`,
)

/** On one node only, because a driver that has lost all its connections sends nothing until it has reconnected. */
const DISCONNECTS: readonly Template[] = [
  ({ node, rate }) => `reply --disconnect before --node ${node} ${rate}`,
  ({ node, rate }) => `reply --disconnect after --node ${node} ${rate}`,
]

const PARTITIONS: readonly Template[] = [
  ({ node }) => `partition ${node}`,
  ({ node }) => `partition ${node} --one-way`,
  cutLink,
  ({ node, peer }) => `drop 20% ${node}-${peer}`,
]

const OUTAGES: readonly Template[] = [({ node }) => `kill ${node}`, ({ node }) => `stop ${node}`, pause]

export const VIEW_LAG = "view-lag"
const NARROW_NETWORK = "bandwidth 2Mbit"

/** The profile `all` adds these to its steps in turn. That draws nothing, so a seed keeps its other faults across releases. */
const ADDED_IN_TURN: readonly (readonly string[])[] = [[VIEW_LAG], [NARROW_NETWORK], [VIEW_LAG], []]

const PROFILES = {
  survivable: [[slowNetwork, slowLink, slowDisk, slowReplies, pause]],
  timeouts: [[...REPLIES, ...DISCONNECTS]],
  partitions: [PARTITIONS],
  bandwidth: [[() => NARROW_NETWORK, narrowLink]],
  views: [[() => VIEW_LAG]],
  all: [
    [...REPLIES, ...DISCONNECTS, slowReplies],
    [...PARTITIONS, ...OUTAGES, slowNetwork, slowLink, slowDisk],
  ],
  none: [],
} satisfies Record<string, readonly (readonly Template[])[]>

export type Profile = keyof typeof PROFILES
export const PROFILE_NAMES = Object.keys(PROFILES) as Profile[]

const slowDataCenter: Template = ({ dataCenter, nextDataCenter, delayMs }) =>
  `delay ${delayMs}ms ${dataCenter}-${nextDataCenter}`
const CUT_OFF_DATA_CENTERS: readonly Template[] = [
  ({ dataCenter }) => `partition ${dataCenter}`,
  ({ dataCenter }) => `partition ${dataCenter} --one-way`,
]

/** With several data centres, these join the profile's last list. */
const BETWEEN_DATA_CENTERS: Partial<Record<Profile, readonly Template[]>> = {
  survivable: [slowDataCenter],
  partitions: CUT_OFF_DATA_CENTERS,
  all: [...CUT_OFF_DATA_CENTERS, slowDataCenter],
}

/** A timeout shows how the application retries. A delay lets another client read the value that is being replaced. */
const STEERED_EFFECTS: Partial<Record<Profile, string>> = {
  survivable: "--delay 20ms",
  timeouts: "--applied",
  all: "--applied",
}

export function generateSchedule(profile: Profile, seed: number, shape: ClusterShape, isSteered = true): Schedule {
  const effect = isSteered ? STEERED_EFFECTS[profile] : undefined
  function* steps(): Generator<Step> {
    let ruleSeed = seed * 10
    let index = 0
    for (const step of stepsOf(profile, new SimulatedRandom(seed), nodesOf(shape))) {
      const added = profile === "all" ? (ADDED_IN_TURN[index++ % ADDED_IN_TURN.length] ?? []) : []
      const steered = effect === undefined ? [] : [`reply ${effect} --suspect --rate 30% --seed ${ruleSeed++}`]
      yield { ...step, faults: [...step.faults, ...added, ...steered] }
    }
  }
  return { ...shape, seed, steps: { [Symbol.iterator]: steps } }
}

function* stepsOf(profile: Profile, random: Random, nodes: readonly NamedNode[]): Generator<Step> {
  const added = dataCentersOf(nodes).length > 1 ? (BETWEEN_DATA_CENTERS[profile] ?? []) : []
  const lists = PROFILES[profile].map((list, at, { length }) =>
    shuffledForever(at === length - 1 ? [...list, ...added] : list, random),
  )
  if (lists.length === 0) return
  for (let index = 0; ; index++) {
    const templates = lists.map((list) => list.next().value)
    const usualMs = Math.min(FIRST_DURATION_MS + index * DURATION_GROWTH_MS, LONGEST_DURATION_MS)
    const maxMs = profile === "survivable" && templates.includes(pause) ? SURVIVABLE_PAUSE_MS : usualMs
    yield {
      waitMs: index === 0 ? 0 : 50 + random.below(usualMs / 4),
      durationMs: maxMs - random.below(maxMs / 2),
      faults: templates.map((template) => template(choose(random, nodes))),
    }
  }
}

function choose(random: Random, nodes: readonly NamedNode[]): Choices {
  const shuffled = shuffledForever(nodes, random)
  const { name, dataCenter } = shuffled.next().value
  const dataCenters = dataCentersOf(nodes)
  return {
    node: name,
    peer: shuffled.next().value.name,
    dataCenter,
    nextDataCenter: dataCenters[(dataCenters.indexOf(dataCenter) + 1) % dataCenters.length] as string,
    delayMs: 20 + random.below(60),
    rate: `--rate ${10 + random.below(31)}% --seed ${random.below(1000)}`,
  }
}

function* shuffledForever<T>(items: readonly T[], random: Random): Generator<T, never> {
  for (;;) for (const left = [...items]; left.length > 0;) yield* left.splice(random.below(left.length), 1)
}
