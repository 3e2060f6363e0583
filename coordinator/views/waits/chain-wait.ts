// One wait for a view (docs/internals/views.md, 4.9). It follows the view's chain in steps, with a set of nodes, its
// members. A step ends when enough members have finished it, and have delivered their view updates to each other. Only
// those remain members.
//
// INVARIANT: the members meet the level for every range, and each has finished all earlier steps. A write at QUORUM has
// reached a member, and a read at QUORUM asks one.
import { CONSISTENCY, type Consistency, type UnavailableError } from "../../../cql/errors.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import type { ClusterView } from "../../cluster/cluster-view.ts"
import { ownersOf } from "../../cluster/range-ownership.ts"
import { isReached, ownersQuorum, quorumsOfMove, unavailableForMove } from "../../writes/moving-ranges.ts"
import type { OwnersQuorum } from "../../writes/moving-ranges.ts"
import { deferredIn, storedChain } from "../state/view-state.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { FIRST_PAUSE_MS, MAX_PAUSE_MS, StepRun } from "./step-run.ts"
import type { Step } from "./step.ts"
import { deferredError, droppedError } from "./wait-errors.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { assert } from "../../../runtime/pure.ts"
import { isDerivedApart } from "../../cluster/home.ts"

/**
 * The fastest nodes in one step may be stuck in the next. If a step takes this long without some live nodes, the wait
 * starts again with them. The time then doubles. Steps use a part of it to wait for live members that they do not need.
 */
const FIRST_STEP_TIMEOUT_MS = 1000
const GRACE_FRACTION = 1 / 8

/** A part of the chain. */
export interface Link {
  /** Returns why it may lack writes that its steps do not cover, such as a build, or null. */
  unready(): string | null
  steps(nodes: readonly number[]): Step[]
}

export class ChainWait {
  /** Describes what delays the wait. */
  cause: () => string = () => "it has not begun"
  readonly #clock: Clock
  readonly #cluster: ClusterView
  readonly #view: TableSchema
  readonly #level: Consistency
  readonly #linksOf: (view: TableSchema) => Link[]
  /** The nodes that cannot be members. */
  readonly #excluded: readonly number[]

  constructor(
    clock: Clock,
    cluster: ClusterView,
    view: TableSchema,
    level: Consistency,
    linksOf: (view: TableSchema) => Link[],
    excluded: readonly number[] = [],
  ) {
    this.#excluded = excluded
    this.#clock = clock
    this.#cluster = cluster
    this.#view = view
    this.#level = level
    this.#linksOf = linksOf
  }

  /** Also resolves once it is not wanted. Rejects with InvalidRequestError if the view is deferred or dropped. */
  async run(isWanted: () => boolean): Promise<void> {
    for (let stepTimeoutMs = FIRST_STEP_TIMEOUT_MS; isWanted();) {
      const outcome = await this.#attempt(stepTimeoutMs, isWanted)
      if (outcome === "done") return
      if (outcome === "stuck") stepTimeoutMs *= 2
    }
  }

  async #attempt(stepTimeoutMs: number, isWanted: () => boolean): Promise<"done" | "stuck" | "outdated"> {
    const [clock, cluster, level] = [this.#clock, this.#cluster, this.#level]
    const before = cluster.snapshot()
    const view = this.#currentView()
    const links = this.#linksOf(view)
    const nodes = ownersOf(before, view.keyspace).filter(
      (node) => cluster.counts(node, level) && !this.#excluded.includes(node),
    )
    const suffice = viewTest(cluster, view, level)
    const isCurrent = (): boolean =>
      isWanted() &&
      (cluster.snapshot() === before || basisOf(cluster.snapshot(), this.#currentView()) === basisOf(before, view))
    // A wait that got stuck without an ailing node may need it.
    const isAwaited = (node: number): boolean =>
      cluster.isAlive(node) && (stepTimeoutMs > FIRST_STEP_TIMEOUT_MS || !cluster.isAiling(node))
    let members: readonly number[] = nodes
    for (const link of links) {
      if (!(await this.#untilReady(link, isCurrent))) return "outdated"
      for (const step of link.steps(nodes)) {
        const startMs = clock.monotonicMs()
        const others = nodes.filter((node) => !members.includes(node))
        let isUsable = true
        const isUseful = (): boolean =>
          (isUsable &&=
            isCurrent() &&
            (clock.monotonicMs() < startMs + stepTimeoutMs || !others.some((node) => cluster.isAlive(node))))
        const narrowAtMs =
          link === links.at(-1) && stepTimeoutMs === FIRST_STEP_TIMEOUT_MS
            ? startMs
            : startMs + GRACE_FRACTION * stepTimeoutMs
        const run = new StepRun({ clock, cluster, step, nodes, members, narrowAtMs, isAwaited, suffice, isUseful })
        this.cause = () => run.causes
        const remaining = await run.run()
        if (remaining === null) return isCurrent() ? "stuck" : "outdated"
        assert(suffice(new Set(remaining)), "the members of a wait meet its level for every range")
        assert(
          remaining.every((node) => !others.includes(node)),
          "each member has finished all earlier steps",
        )
        members = remaining
      }
    }
    return cluster.snapshot() === before || links.every((link) => link.unready() === null) ? "done" : "outdated"
  }

  async #untilReady(link: Link, isCurrent: () => boolean): Promise<boolean> {
    for (let pauseMs = FIRST_PAUSE_MS; isCurrent(); pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)) {
      const cause = link.unready()
      if (cause === null) return true
      this.cause = () => cause
      await this.#clock.sleep(pauseMs)
    }
    return false
  }

  #currentView(): TableSchema {
    const snapshot = this.#cluster.snapshot()
    const view = snapshot.schema.tableById(this.#view.id)
    if (view === null) throw droppedError(this.#view)
    const deferred = deferredIn(snapshot, view)
    if (deferred !== null) throw deferredError(deferred)
    return view
  }
}

/**
 * Like `levelTest`, for a wait for this view. If each centre derives the view on its own, a centre's nodes count only if they
 * include a replica of every range that the centre has. Its view could otherwise lack that range's rows.
 */
export function viewTest(
  cluster: ClusterView,
  view: TableSchema,
  level: Consistency,
): (nodes: ReadonlySet<number>) => boolean {
  const snapshot = cluster.snapshot()
  const meetsLevel = levelTest(cluster, view.keyspace, level)
  if (level !== CONSISTENCY.quorum || !isDerivedApart(snapshot, view)) return meetsLevel
  const placements = new Set(snapshot.ranges(view.keyspace).map(({ placement }) => placement))
  const groups = [...placements]
    .flatMap(({ read, next }) => [read, next])
    .flatMap((owners) => [...Map.groupBy(owners, (node) => cluster.dataCenterOf(node))])
  return (nodes) => {
    const lacking = new Set(
      groups.flatMap(([centre, owners]) => (owners.some((node) => nodes.has(node)) ? [] : centre)),
    )
    return meetsLevel(new Set([...nodes].filter((node) => !lacking.has(cluster.dataCenterOf(node)))))
  }
}

/** What finished steps depend on. A source's switch changes the chain, and TRUNCATE empties the results on it. */
function basisOf(snapshot: Snapshot, view: TableSchema): string {
  return [snapshot.ringEpoch, storedChain(snapshot, view).map(({ id }) => [id, snapshot.truncationEpoch(id)])].join()
}

/** Returns the error if some range has too few live replicas for the level. */
export function unavailable(cluster: ClusterView, keyspace: string, level: Consistency): UnavailableError | null {
  return unavailableForMove(cluster, quorumsOf(cluster, keyspace, level), level)
}

/** Returns a test of whether some of the keyspace's current owners meet the level for every range. */
export function levelTest(
  cluster: ClusterView,
  keyspace: string,
  level: Consistency,
): (nodes: ReadonlySet<number>) => boolean {
  const owners = ownersOf(cluster.snapshot(), keyspace)
  const quorums = level === CONSISTENCY.all ? null : quorumsOf(cluster, keyspace, level)
  return (nodes) =>
    quorums?.every((each) => isReached(cluster, each, level, (node) => nodes.has(node))) ?? nodes.size === owners.length
}

function quorumsOf(cluster: ClusterView, keyspace: string, level: Consistency): OwnersQuorum[] {
  const ranges = cluster.snapshot().ranges(keyspace)
  return [...new Set(ranges.map(({ placement }) => placement))].flatMap(
    (placement) =>
      quorumsOfMove(cluster, keyspace, placement, level) ??
      ownersQuorum(cluster, placement.read, cluster.readReplication(keyspace), level),
  )
}
