// The two operations of a stage, each on the first page of an extent: the comparison on this replica, and the update
// from all live replicas. docs/internals/stages.md gives the reason for each rule.
import { CONSISTENCY, UnavailableError } from "../../../cql/errors.ts"
import type { Extent } from "../../../cql/select/stage-select.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { compareTokens } from "../../../data/token.ts"
import type { Placement, Token } from "../../../data/topology.ts"
import { kindOfError } from "../../../runtime/bugs.ts"
import { type ReadPosition, laterPartitions, restOfPartition } from "../../reads/read-position.ts"
import type { ReadTracker } from "../../reads/tracked-select.ts"
import { type Comparison, comparePages, earlierEnd, mutationsOf } from "./row-differences.ts"
import { type StageDeps, isLive, secondsOf } from "./stage-deps.ts"
import type { StageReplicas } from "./stage-replicas.ts"
import { type PageEnd, StageRows } from "./stage-rows.ts"

const MUTATION_BYTES = 64 << 10

export class StagePages {
  readonly result: TableSchema
  isStopped = false
  /** The latest second as of which inputs were read. */
  latestSeconds = 0
  readonly #deps: StageDeps
  readonly #expiries: ReadTracker
  #rows: StageRows | null = null
  #lastTimestamp = 0
  #lastBug: string | null = null

  constructor(deps: StageDeps, result: TableSchema, expiries: ReadTracker) {
    this.#deps = deps
    this.result = result
    this.#expiries = expiries
  }

  /** Throws once the stage has stopped, which ends the work in flight. */
  get rows(): StageRows {
    const { schema } = this.#deps.metadata.current()
    const result = schema.tableById(this.result.id)
    if (this.isStopped || result === null) throw new UnavailableError(CONSISTENCY.one, 1, 0)
    if (this.#rows?.schema !== schema) this.#rows = new StageRows(this.#deps, schema, result)
    return this.#rows
  }

  /** Reports the error if it is a bug, and returns its text. */
  failed(error: unknown): string {
    if (kindOfError(error) === "sharedState") throw error
    const text = error instanceof Error ? error.message : String(error)
    if (!this.isStopped && kindOfError(error) === "request" && text !== this.#lastBug) {
      this.#lastBug = text
      this.#deps.reportBug(error, `the stage ${this.result.keyspace}.${this.result.name}`)
    }
    return text
  }

  /** Returns this node's index among the token's live replicas, or -1 if it is not a replica. */
  rankAt(token: Token): number {
    return this.#placement(token)
      .read.filter((node) => isLive(this.#deps, node))
      .indexOf(this.#deps.self)
  }

  async compare(extent: Extent): Promise<Comparison & { readonly inputRows: number }> {
    const { self, clock } = this.#deps
    const request = { extent, nodes: [self], nowSeconds: secondsOf(clock.nowMicros()) }
    this.latestSeconds = Math.max(this.latestSeconds, request.nowSeconds)
    const stored = await this.rows.stored(request)
    const computed = await this.rows.computed({ ...request, extent: this.#upTo(extent, stored.end) }, this.#expiries)
    return { ...comparePages(this.result, stored, computed), inputRows: computed.inputRows }
  }

  /** Updates the page in which `compare` found differences. Resolves with the end of the part that both covered. */
  async update(whole: Extent, local: Comparison, replicas: StageReplicas): Promise<PageEnd | null> {
    const { metadata, coordinator } = this.#deps
    const { epoch } = metadata.current()
    const extent = this.#upTo(whole, local.end)
    const placement = this.#placement(tokenIn(extent))
    const { nodes, purgedUpTo, nowMicros } = await replicas.among(placement.read)
    const stored = await this.rows.stored({ extent, nodes, nowSeconds: secondsOf(nowMicros()) })
    // The timestamp is chosen before the inputs are read, so that a slow update loses to one that began later.
    const timestamp = this.#timestampAbove(Math.max(stored.maxTimestamp, purgedUpTo, nowMicros()))
    const nowSeconds = secondsOf(nowMicros())
    const computed = await this.rows.computed({ extent: this.#upTo(extent, stored.end), nodes, nowSeconds }, {})
    const { differences, end } = comparePages(this.result, stored, computed)
    if (differences.length > 0) {
      const maxBytes = Math.min(MUTATION_BYTES, coordinator.maxMutationBytes / 4)
      const { bytes, count } = mutationsOf(this.rows, differences, { timestamp, nowSeconds, maxBytes })
      // ALL makes a fast replica wait for the others. Without it, their own marks make up for a lost write.
      const writeAt = (consistency: typeof CONSISTENCY.all | typeof CONSISTENCY.any): Promise<Error | null> =>
        new Promise((done) =>
          coordinator.write(this.result.keyspace, bytes, count, consistency, "SIMPLE", { done }, epoch),
        )
      let error = await writeAt(CONSISTENCY.all)
      if (error instanceof UnavailableError) error = await writeAt(CONSISTENCY.any)
      if (error !== null) throw error
    }
    return earlierEnd(this.result, local.end, end)
  }

  /** Returns what remains of the extent after a page, last part first. */
  rest(extent: Extent, end: PageEnd | null): Extent[] {
    if (end === null) return []
    const command = this.rows.commandFor(extent, 0)
    return [laterPartitions(command, positionOf(end)), restOfPartition(command, positionOf(end))].filter(
      (each) => each !== null,
    )
  }

  /** Shortens the extent, so that a read of few rows does not walk far beyond the page that it is compared with. */
  #upTo(extent: Extent, end: PageEnd | null): Extent {
    const { target } = extent
    if (end === null) return extent
    if (target.kind === "partition") {
      // What remains for a reversed read is the part before the position.
      return restOfPartition({ ...this.rows.commandFor(extent, 0), reversed: true }, positionOf(end)) ?? extent
    }
    const range = { start: target.range.start, end: end.token }
    return compareTokens(range.start, range.end) < 0 ? { ...extent, target: { kind: "range", range } } : extent
  }

  /** Each member uses one residue class, because two rows with equal timestamps would be merged cell by cell. */
  #timestampAbove(floor: number): number {
    const members = [...this.#deps.metadata.current().nodes.keys()]
    const residue = members.filter((node) => node < this.#deps.self).length
    const above = Math.max(floor, this.#lastTimestamp)
    this.#lastTimestamp = above - (above % members.length) + members.length + residue
    return this.#lastTimestamp
  }

  #placement({ high, low }: Token): Placement {
    return this.#deps.metadata.current().placement(this.result.keyspace, high, low)
  }
}

export function tokenIn({ target }: Extent): Token {
  return target.kind === "partition" ? target.token : target.range.end
}

function positionOf(end: PageEnd): ReadPosition {
  return { token: end.token, key: end.key, bound: end.prefix.length === 0 && end.side > 0 ? null : end }
}
