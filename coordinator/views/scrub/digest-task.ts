// One node's task in one digest comparison (view-digests.ts): it scans its ranges of the view and of the base table,
// and exchanges sums with the other nodes.
import type { TableSchema } from "../../../data/schema/schema.ts"
import type { TokenRange } from "../../../data/ring/topology.ts"
import { reportIfBug } from "../../../runtime/bugs.ts"
import type { NodeId } from "../../../runtime/network.ts"
import { SCRUB_REQUEST } from "../../requests/scrub-messages.ts"
import { RangeJob, replicatedRanges } from "../state/range-job.ts"
import { Differences, rangeName } from "./differences.ts"
import {
  ACTIVITY,
  type ComparisonSpec,
  type DigestDeps,
  type SumsMessage,
  encodeSums,
  interruptedError,
  request,
} from "./digest-protocol.ts"
import { DigestScope } from "./digest-scope.ts"
import { type DigestSink, ExpectedEntrySink, StoredEntrySink } from "./digest-sinks.ts"
import { LeafSums } from "./leaf-sums.ts"
import { LeafSet } from "./leaves.ts"
import { PassingEntries } from "./passing-entries.ts"

/** Rate limits count rows that are read from all replicas. This many hashed rows cost about as much as one of those. */
const HASHED_PER_ROW = 32

export class DigestTask {
  state: "open" | "scanning" | "scanned" | Error = "open"
  /** The completed fraction of the scans. */
  fraction = 0
  readonly #spec: ComparisonSpec
  readonly #deps: DigestDeps
  readonly #scope: DigestScope
  readonly #ranges: readonly TokenRange[]
  readonly #changes: number
  readonly #passing: PassingEntries | null
  readonly #sums: LeafSums
  readonly #hashedRanges = new Map<string, number>()
  /** The number of the last message of sums from each node, and from this one. */
  readonly #received = new Map<NodeId, number>()
  #sent = 0
  #differing: LeafSet | null = null

  /** REQUIRES: the view and its owners are as they were at the spec's epoch. */
  constructor(spec: ComparisonSpec, view: TableSchema, deps: DigestDeps) {
    const { self, metadata, entries } = deps
    const snapshot = metadata.current().scopeOf(view)
    const base = entries.baseOf(view)
    this.#spec = spec
    this.#deps = deps
    // A coordinator whose clock is ahead must not hide differences. Unequal cuts can only make more leaves differ.
    const cutSeconds = Math.min(spec.cutSeconds, entries.purgeableBefore(view))
    this.#scope = new DigestScope(base, view, { ofBase: BigInt(spec.ofBase), ofView: BigInt(spec.ofView) }, cutSeconds)
    this.#ranges = replicatedRanges(snapshot, view.keyspace, self)
    this.#changes = deps.changes(base)
    this.#passing = spec.startMicros === undefined ? null : new PassingEntries(deps.clock, spec.startMicros)
    this.#sums = new LeafSums(self, spec.depth, (high, low) => snapshot.placement(view.keyspace, high, low).read)
  }

  /** Scans, unless that has begun. The state is `scanned` once the other nodes have counted all of this node's sums. */
  async scan(shouldContinue: () => boolean): Promise<void> {
    if (this.state !== "open") return
    this.state = "scanning"
    try {
      this.state = (await this.#scanAll(shouldContinue)) ? "scanned" : interruptedError()
    } catch (error) {
      this.state = error as Error
      reportIfBug(error, this.#deps.reportBug, ACTIVITY)
    }
  }

  receive({ sender, number, records }: SumsMessage): void {
    if (number <= (this.#received.get(sender) ?? 0)) return
    this.#received.set(sender, number)
    this.#sums.addRecords(records)
  }

  /** Returns the leaves that differ on this node. REQUIRES: all nodes have scanned. */
  differing(): LeafSet {
    return (this.#differing ??= this.#sums.differing())
  }

  /** `leaves` are those that differ on any node. */
  result(leaves: string): Differences {
    const { id, depth } = this.#spec
    const anywhere = new LeafSet(depth)
    anywhere.addText(leaves)
    const found = { local: this.differing(), anywhere, hashedRanges: this.#hashedRanges }
    // No table has this number of changes, so another pass follows.
    const changes = this.#passing?.hasNew === true ? -1 : this.#changes
    return new Differences({ id, changes, scope: this.#scope, ...found })
  }

  async #scanAll(shouldContinue: () => boolean): Promise<boolean> {
    const { clock, sizes } = this.#deps
    const scope = this.#scope
    const throttle = this.#deps.throttleOf(this.#spec.purpose, scope.base)
    const reached = (fraction: number): void => {
      this.fraction = fraction
      throttle.reached?.(fraction)
    }
    const job = new RangeJob({
      clock,
      ranges: [
        ...this.#ranges.map((range) => ({ ...range, table: scope.view })),
        ...this.#ranges.flatMap((range) => scope.baseParts(range)).map((range) => ({ ...range, table: scope.base })),
      ],
      throttle: { wait: throttle.wait.bind(throttle), reached },
      shouldContinue,
    })
    const expected = new ExpectedEntrySink(
      scope,
      this.#sums,
      sizes.scrubDigestRows,
      this.#deps.omissions,
      this.#passing,
    )
    const isDone = await job.run(async ({ table }, range) => {
      if (table === scope.base) return this.#scanRange(table, range, expected, job)
      const stored = new StoredEntrySink(scope, this.#sums, this.#passing)
      if (!(await this.#scanRange(table, range, stored, job))) return false
      if (!stored.hasRetractions) this.#hashedRanges.set(rangeName(range), stored.hashed)
      return true
    })
    if (isDone) await this.#send()
    return isDone
  }

  async #scanRange(
    table: TableSchema,
    range: TokenRange,
    sink: DigestSink,
    job: RangeJob<TokenRange>,
  ): Promise<boolean> {
    const { store, sizes } = this.#deps
    const cursor = store().cursor(table.id, range)
    try {
      for (let isMore = true; isMore;) {
        sink.work = 0
        isMore = await cursor.next(sizes.scrubDigestRows, sink)
        if (this.#sums.outgoingBytes >= sizes.scrubPageBytes) await this.#send()
        if (!(await job.pageDone(isMore ? sink.token : range.end, sink.work / HASHED_PER_ROW))) return false
      }
      return true
    } finally {
      cursor.close()
    }
  }

  async #send(): Promise<void> {
    const header = { id: this.#spec.id, sender: this.#deps.self, number: ++this.#sent }
    await Promise.all(
      this.#sums.takeOutgoing().map(async ([node, records]) => {
        const answer = await request(this.#deps, node, SCRUB_REQUEST.digestSums, encodeSums({ ...header, records }))
        if (answer[0] !== 1) throw interruptedError()
      }),
    )
  }
}
