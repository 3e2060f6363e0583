// The sets workload: clients add elements to sets and read them, at QUORUM. No element is added twice.
//
// Invariant 1: a read contains every element that was acknowledged, or seen by another read, before it began.
// Invariant 2: a read contains no element whose write was rejected, or that no client added.
import type { Random } from "../../runtime/random.ts"
import { type Rows, type Session, type Verdict, type Workload, counted } from "./workload.ts"

/** Element n belongs to set floor(n / ELEMENTS_PER_SET), so that sets stay small. */
const ELEMENTS_PER_SET = 20

export class Sets implements Workload {
  readonly name = "sets"
  readonly clients = 4
  readonly schema = ["CREATE TABLE ks.sets (id int PRIMARY KEY, elements set<int>)"]
  steps = 0
  unknown = 0
  #last = 0
  readonly #certain = new Set<number>()
  readonly #refused = new Set<number>()

  async step(_client: number, session: Session, random: Random): Promise<void> {
    if (random.below(2) === 0) return this.#read(session, setOf(this.#last))
    const element = ++this.#last
    const { kind } = counted(
      this,
      await session.ask(`UPDATE ks.sets SET elements = elements + {${element}} WHERE id = ${setOf(element)}`),
    )
    if (kind === "done") this.#certain.add(element)
    if (kind === "refused") this.#refused.add(element)
  }

  async #read(session: Session, id: number): Promise<void> {
    const before = Array.from({ length: ELEMENTS_PER_SET }, (_, index) => id * ELEMENTS_PER_SET + index).filter(
      (each) => this.#certain.has(each),
    )
    const { kind, rows } = counted(this, await session.ask(`SELECT elements FROM ks.sets WHERE id = ${id}`))
    if (kind !== "done") return
    const found = elementsOf(rows)
    const [wrong] = this.#wrong(before, found)
    if (wrong !== undefined) throw new Error(`sets: in a read at QUORUM ${wrong}`)
    for (const element of found) this.#certain.add(element)
  }

  reads(): readonly string[] {
    return ["SELECT elements FROM ks.sets"]
  }
  judge([rows = []]: readonly Rows[]): Verdict {
    return { wrong: this.#wrong([...this.#certain], elementsOf(rows)), unfinished: [] }
  }

  #wrong(certain: readonly number[], found: ReadonlySet<number>): string[] {
    return [
      ...certain.filter((element) => !found.has(element)).map((element) => `element ${element} is lost`),
      ...[...found]
        .filter((element) => element > this.#last || this.#refused.has(element))
        .map((element) => `element ${element} was never added`),
    ]
  }
}

function setOf(element: number): number {
  return Math.floor(element / ELEMENTS_PER_SET)
}
function elementsOf(rows: Rows): Set<number> {
  return new Set(rows.flatMap(([text = ""]) => (text.match(/\d+/g) ?? []).map(Number)))
}
