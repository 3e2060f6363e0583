// Learns which writes belong together: a follow-up is a statement that accompanies nearly every successful request of
// another one and repeats some of its values, as a write to a lookup table does. Values identify the partner, because
// threads share connections. Requests that were never executed have values too.
import { shapeOf } from "../../../node/faults/statement-shape.ts"
import { type Request, isAnswered } from "./history.ts"
import { termsOf } from "./values.ts"

export interface FollowUp {
  /** One request of the following statement. */
  readonly sample: Request
  /** True if the statements have only a small number in common, and the second is sent even if the first failed. */
  readonly mayBeUnrelated: boolean
  /** The values that a request of the leading statement passes on. */
  readonly valuesOf: (request: Request) => string[]
  /** The requests of the leading statement that pass on the same values. */
  readonly peersOf: (request: Request) => readonly Request[]
  /** The requests of the following statement that have those values. */
  readonly partnersOf: (request: Request) => readonly Request[]
}

interface Write {
  readonly request: Request
  readonly index: number
  readonly shape: string
  readonly terms: readonly string[]
}

const MAX_SAMPLES = 100
const MIN_SAMPLES = 2
const MAX_TERMS = 32
/** How many later writes are searched for a partner while learning. */
const WINDOW = 200
const MIN_FRACTION = 0.8

export class FollowUps {
  readonly #all: readonly Write[]
  readonly #writes: Map<Request, Write>
  readonly #byShape: Map<string, Write[]>
  readonly #learned = new Map<string, FollowUp[]>()

  constructor(requests: readonly Request[]) {
    this.#all = requests
      .filter(({ targets }) => targets !== undefined)
      .map((request, index) => {
        return { request, index, shape: shapeOf(request.statement), terms: termsOf(request).slice(0, MAX_TERMS) }
      })
    this.#writes = new Map(this.#all.map((write) => [write.request, write]))
    this.#byShape = Map.groupBy(this.#all, ({ shape }) => shape)
  }

  /** Returns the follow-ups of the request's statement. */
  of(request: Request): readonly FollowUp[] {
    const shape = this.#writes.get(request)?.shape ?? ""
    const followUps = this.#learned.get(shape) ?? this.#learn(this.#byShape.get(shape) ?? [])
    this.#learned.set(shape, followUps)
    return followUps
  }

  #learn(leaders: readonly Write[]): FollowUp[] {
    const succeeded = leaders.filter(({ request }) => request.response === "ok")
    const samples = succeeded.filter((_, index) => index % Math.ceil(succeeded.length / MAX_SAMPLES) === 0)
    if (samples.length < MIN_SAMPLES) return []
    const constants = samples[0]?.terms.map((term, at) => leaders.every(({ terms }) => terms[at] === term)) ?? []
    const matches = samples.flatMap((sample) => [...this.#bestMatches(sample, constants)])
    return [...Map.groupBy(matches, ([shape]) => shape)].flatMap(([shape, found]): FollowUp[] => {
      const allLinks = found.flatMap(([, links]) => links)
      const links = [...Map.groupBy(allLinks, String).values()]
        .filter(({ length }) => length >= MIN_FRACTION * samples.length)
        .map(([link]) => link as Link)
      if (links.length === 0) return []
      const valuesAt = (side: 0 | 1, request: Request): string[] =>
        links.map((link) => this.#writes.get(request)?.terms[link[side]] ?? "")
      const lookUp = (side: 0 | 1, writes: readonly Write[]): FollowUp["peersOf"] => {
        const requests = writes.map(({ request }) => request)
        const index = Map.groupBy(requests, (request) => valuesAt(side, request).join("\0"))
        return (request) => index.get(valuesAt(0, request).join("\0")) ?? []
      }
      const followers = this.#byShape.get(shape) as [Write]
      const valuesOf = (request: Request): string[] => valuesAt(0, request)
      const [peersOf, partnersOf] = [lookUp(0, leaders), lookUp(1, followers)]
      const mayBeUnrelated =
        samples.every(({ request }) => /^\d{1,6}$/.test([...new Set(valuesOf(request))].join())) &&
        leaders.some(({ request }) => !peersOf(request).some(isAnswered) && partnersOf(request).length > 0)
      return [{ sample: followers[0].request, mayBeUnrelated, valuesOf, peersOf, partnersOf }]
    })
  }

  /** For each other statement, returns the links to the later or concurrent request that repeats most of the values. */
  #bestMatches(leader: Write, constants: readonly boolean[]): Map<string, Link[]> {
    const best = new Map<string, Link[]>()
    const concurrent = this.#all
      .slice(Math.max(0, leader.index - WINDOW), leader.index)
      .filter(({ request }) => request.endMicros > leader.request.startMicros)
    for (const { shape, terms } of [...this.#all.slice(leader.index, leader.index + WINDOW), ...concurrent]) {
      if (shape === leader.shape) continue
      const links: Link[] = []
      for (const [from, term] of leader.terms.entries()) {
        if (constants[from]) continue
        for (let to = terms.indexOf(term); to !== -1; to = terms.indexOf(term, to + 1)) links.push([from, to])
      }
      if (links.length > (best.get(shape)?.length ?? 0)) best.set(shape, links)
    }
    return best
  }
}

/** The positions of one value among the terms of a leader and of its partner. */
type Link = readonly [number, number]
