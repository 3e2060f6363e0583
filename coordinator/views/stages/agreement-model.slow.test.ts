// An exhaustive model of agreed updates (agreed-update.ts) for one group on two replicas. The inputs are a set of
// changes, and the result is their parity, so different inputs can have equal results. Each replica proposes once, and
// any step can be delayed forever. A wait takes its ticket on each replica when that receives the second change.
import { expect, test } from "vitest"

const RULES = [
  "input fingerprints",
  "evaluating again",
  "input touches",
  "foreign touches",
  "settling last",
  "renumbering by the evaluation",
] as const
type Rule = (typeof RULES)[number]
type Pair<T> = [T, T]
const AWAITED_CHANGE = 2
const LATE_TIMESTAMP = 100
const NODES = [0, 1] as const
type Node = (typeof NODES)[number]

interface Replica {
  inputs: number
  result: number
  timestamp: number
  highest: number
  isMarked: boolean
}

/** A replica's part in one update. */
interface Part {
  step: "none" | "evaluated" | "voted" | "written" | "ended"
  inputs: number
  inputsAtClaim: number
  isTouched: boolean
}

interface State {
  replicas: Pair<Replica>
  /** By the proposing node. */
  updates: Pair<{ timestamp: number; parts: Pair<Part> }>
  violation: string | null
}

/** Changes the state if the step is possible. */
type Step = (state: State, proposer: Node, node: Node, without: Rule | null) => void

const parity = (inputs: number): number => (inputs ^ (inputs >> 1)) & 1

function receive(change: number): Step {
  return ({ replicas, updates }, _proposer, node, without) => {
    if ((replicas[node].inputs & change) !== 0) return
    replicas[node].inputs |= change
    replicas[node].isMarked = true
    if (without !== "input touches") for (const { parts } of updates) parts[node].isTouched = true
  }
}

const evaluate: Step = ({ replicas, updates }, proposer) => {
  const own = replicas[proposer]
  const part = updates[proposer].parts[proposer]
  if (own.result === parity(own.inputs)) own.isMarked = false
  else if (part.step === "none") Object.assign(part, { step: "evaluated", inputs: own.inputs, isTouched: false })
}

const vote: Step = ({ replicas, updates }, proposer, node, without) => {
  const [own, update] = [replicas[node], updates[proposer]]
  const part = update.parts[node]
  if (node === proposer ? part.step !== "evaluated" : part.step !== "none" || update.timestamp === 0) return
  update.timestamp ||= own.highest - (own.highest % 2) + 2 + proposer
  own.highest = Math.max(own.highest, update.timestamp)
  if (own.timestamp > update.timestamp) return
  if (node !== proposer || (part.isTouched && without !== "evaluating again"))
    Object.assign(part, { inputs: own.inputs, isTouched: false })
  Object.assign(part, { step: "voted", inputsAtClaim: own.inputs })
}

const write: Step = (state, proposer, node, without) => {
  const { timestamp, parts } = state.updates[proposer]
  const { inputs } = parts[proposer]
  const fingerprint = without === "input fingerprints" ? parity : Number
  const agrees = (part: Part): boolean => part.step !== "none" && fingerprint(part.inputs) === fingerprint(inputs)
  if (parts[node].step !== "voted" || !parts.every(agrees)) return
  if (parts.some(({ inputsAtClaim }) => (inputsAtClaim & ~inputs) !== 0)) state.violation = "a write lacks inputs"
  const own = state.replicas[node]
  if (timestamp > own.timestamp) Object.assign(own, { timestamp, result: parity(inputs) })
  own.isMarked = true
  parts[node].step = "written"
  if (without !== "foreign touches") state.updates[proposer === 0 ? 1 : 0].parts[node].isTouched = true
}

/** The late write of an update from merged inputs, which may have any value. */
const overwrite: Step = ({ replicas: [own], updates }, _proposer, _node, without) => {
  if (own.timestamp === LATE_TIMESTAMP) return
  Object.assign(own, { timestamp: LATE_TIMESTAMP, result: 1 - own.result, isMarked: true })
  if (without !== "foreign touches") for (const { parts } of updates) parts[0].isTouched = true
}

const settle: Step = (state, proposer, node, without) => {
  const { replicas, updates } = state
  const part = updates[proposer].parts[node]
  if (part.step !== (without === "settling last" ? "voted" : "written")) return
  part.step = "ended"
  if (!part.isTouched) replicas[node].isMarked = false
  // A mark that stays gets a number above the tickets from before the evaluation.
  const { inputs } = without === "renumbering by the evaluation" ? replicas[node] : part
  const written = updates[proposer].parts[proposer].inputs
  if ((inputs & ~written & AWAITED_CHANGE) !== 0) state.violation = "a wait ends before its change is written"
}

function* successors(text: string, without: Rule | null): Generator<State> {
  for (const proposer of NODES) {
    const anywhere = [vote, write, settle].flatMap((step) => NODES.map((node) => ({ step, node })))
    const here = [receive(1), receive(2), evaluate, overwrite].map((step) => ({ step, node: proposer }))
    for (const { step, node } of [...anywhere, ...here]) {
      const state = JSON.parse(text) as State
      step(state, proposer, node, without)
      yield state
    }
  }
}

function firstViolation(without: Rule | null): string | null {
  const replica: Replica = { inputs: 0, result: 0, timestamp: 0, highest: 0, isMarked: false }
  const part: Part = { step: "none", inputs: 0, inputsAtClaim: 0, isTouched: true }
  const update = { timestamp: 0, parts: [part, part] }
  const seen = new Set([JSON.stringify({ replicas: [replica, replica], updates: [update, update], violation: null })])
  for (const text of seen) {
    for (const state of successors(text, without)) {
      if (state.violation !== null) return state.violation
      if (state.replicas.some(({ isMarked, inputs, result }) => !isMarked && result !== parity(inputs)))
        return "an unmarked result differs from its inputs"
      seen.add(JSON.stringify(state))
    }
  }
  return null
}

test("every write has the inputs at its claim, and every unmarked result equals its inputs", () => {
  expect(firstViolation(null)).toBeNull()
})

test.for(RULES)("the model fails without %s", (rule) => {
  expect(firstViolation(rule)).not.toBeNull()
})
