// Change notifications for live queries. A coordinator registers the slices, partitions and tables that its queries have
// read, called targets, with all of their replicas. A replica reports only which targets have changed, and the
// coordinator runs the queries again, so a needless notice costs a read but cannot cause a wrong result.
//
// INVARIANT: if a target changes on a reachable replica after a run began to read it, the run's watch becomes stale.
// Reads do not wait for the registration. Instead, its confirmation counts as a change, as does every possible loss of
// a notice (watch-session.ts) and every metadata change. Expiry changes nothing stored, and is left to the caller.
//
// Without targets, there are no timers, messages or storage listeners.
import { ByteWriter, unpooledCopy } from "../../data/support/bytes.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import type { Token } from "../../data/ring/topology.ts"
import type { Timer } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { Random } from "../../runtime/random.ts"
import type { Snapshot, Unsubscribe } from "../cluster/cluster-metadata.ts"
import { encodeSlices } from "../reads/read-command-codec.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { VERB } from "../requests/messages.ts"
import { QueryWatch, type WatchRegistry, type WatchedRead } from "./query-watch.ts"
import { type WatchTarget, successor } from "./watch-messages.ts"
import { WatchReplica } from "./watch-replica.ts"
import { WATCH_TICK_MS, WatchSession } from "./watch-session.ts"
import { WatchedData } from "./watched-data.ts"

/** Each announcement may start a query, so a change that affects thousands of watches is spread over several turns. */
const ANNOUNCEMENTS_PER_TURN = 64
/** Bounds the memory of a target, and the time that it adds to a write. */
const MAX_SLICES_BYTES = 1024

interface Target extends WatchTarget {
  readonly name: string
  readonly keyspace: string
  readonly watches: Set<QueryWatch>
  replicas: readonly NodeId[]
}

export class Watches {
  readonly #deps: CoordinatorDeps
  readonly #random: Random
  readonly #registry: WatchRegistry
  readonly #replica: WatchReplica
  readonly #local: WatchedData
  readonly #sessions = new Map<NodeId, WatchSession>()
  readonly #targets = new Map<number, Target>()
  readonly #targetsByName = new Map<string, Target>()
  /** The targets whose changes no store reports, such as virtual tables. They count as changed at every tick. */
  readonly #polled = new Set<number>()
  readonly #unannounced = new Set<QueryWatch>()
  #lastId = 0
  #background: { readonly timer: Timer; readonly unsubscribe: Unsubscribe } | null = null
  #isStopped = false

  /** Registers message handlers, so it must be called before the router starts. */
  constructor(deps: CoordinatorDeps) {
    this.#deps = deps
    this.#random = deps.random.child("watches")
    this.#registry = {
      acquire: (watch, read, count) => this.#acquire(watch, read, count),
      release: (watch, id) => this.#release(watch, id),
    }
    this.#replica = new WatchReplica(deps, this.#random)
    this.#local = new WatchedData(deps, this.#changed)
    deps.router.handle(VERB.watchNotice, (message) => this.#sessions.get(message.from)?.receive(message))
    deps.router.onLink((peer, isUp) => {
      if (isUp) this.#sessions.get(peer)?.restart()
    })
  }

  /** `onStale` is called at most once for each run, at the end of a turn of the event loop. */
  open(onStale: () => void): QueryWatch {
    return new QueryWatch(this.#registry, onStale)
  }

  stop(): void {
    this.#isStopped = true
    for (const { watches } of this.#targets.values()) for (const watch of watches) watch.close()
    this.#local.stop()
    this.#replica.stop()
  }

  #acquire(watch: QueryWatch, read: WatchedRead, count: number): number {
    const target = this.#targetFor(watch, read, count)
    target.watches.add(watch)
    for (const node of target.replicas) this.#sessions.get(node)?.noteLiveness()
    return target.id
  }

  /**
   * Returns the narrowest target that the limits allow. Slices get half of each, to leave room for partitions. Only a
   * first run adds slices: if they move, as with now(), each registration would cause a run that needs another.
   */
  #targetFor(watch: QueryWatch, { table, target, slices }: WatchedRead, count: number): Target {
    const { watchedPartitionsPerQuery, watchedPartitionsPerNode } = this.#deps.sizes
    const within = (fraction: number, name: string, token: Token | null, encoded?: Uint8Array): Target | null => {
      if (count >= fraction * watchedPartitionsPerQuery) return null
      const hasRoom = this.#targets.size < fraction * watchedPartitionsPerNode
      return this.#targetsByName.get(name) ?? (hasRoom ? this.#create(name, table, token, encoded) : null)
    }
    let found: Target | null = null
    if (target.kind === "partition") {
      const { token } = target
      const name = `${table.id} ${token.high} ${token.low}`
      const encoded = encodedSlices(slices)
      const sliced = `${name} ${encoded?.toString("latin1")}`
      if (encoded !== null && (watch.isFirstRun || this.#targetsByName.get(sliced)?.watches.has(watch) === true))
        found = within(0.5, sliced, token, encoded)
      found ??= within(1, name, token)
    }
    return found ?? (within(Infinity, `${table.id}`, null) as Target)
  }

  #create(name: string, table: TableSchema, token: Token | null, slices: Uint8Array | undefined): Target {
    const { clock, metadata } = this.#deps
    do this.#lastId = successor(this.#lastId)
    while (this.#targets.has(this.#lastId))
    const target: Target = {
      id: this.#lastId,
      name,
      keyspace: table.keyspace,
      table: table.id,
      token: token === null ? null : { high: token.high, low: token.low },
      slices: slices && unpooledCopy(slices),
      watches: new Set(),
      replicas: [],
    }
    this.#targets.set(target.id, target)
    this.#targetsByName.set(name, target)
    if (this.#isStopped) return target
    if (table.kind === "virtual") this.#polled.add(target.id)
    this.#assign(target, this.#replicasOf(target, metadata.current()))
    this.#background ??= {
      timer: clock.every(WATCH_TICK_MS, () => this.#tick()),
      unsubscribe: metadata.subscribe((snapshot) => this.#metadataChanged(snapshot)),
    }
    return target
  }

  #release(watch: QueryWatch, id: number): void {
    const target = this.#targets.get(id) as Target
    target.watches.delete(watch)
    if (target.watches.size > 0) return
    this.#assign(target, [])
    this.#targets.delete(id)
    this.#targetsByName.delete(target.name)
    this.#polled.delete(id)
    if (this.#targets.size > 0 || this.#background === null) return
    this.#deps.clock.cancel(this.#background.timer)
    this.#background.unsubscribe()
    this.#background = null
  }

  #replicasOf({ id, keyspace, token }: Target, snapshot: Snapshot): readonly NodeId[] {
    if (this.#polled.has(id)) return []
    if (snapshot.replication(keyspace).kind === "local") return [this.#deps.self]
    if (token !== null) return snapshot.placement(keyspace, token.high, token.low).read
    return [...new Set(snapshot.ranges(keyspace).flatMap(({ placement }) => placement.read))]
  }

  /** Makes `replicas` the nodes with which the target is registered. */
  #assign(target: Target, replicas: readonly NodeId[]): void {
    for (const node of replicas) if (!target.replicas.includes(node)) this.#registrationsAt(node).add(target)
    for (const node of target.replicas) {
      if (replicas.includes(node)) continue
      this.#registrationsAt(node).remove(target.id)
      const session = this.#sessions.get(node)
      if (session?.isEmpty !== true) continue
      session.close()
      this.#sessions.delete(node)
    }
    target.replicas = replicas
  }

  #registrationsAt(node: NodeId): WatchedData | WatchSession {
    if (node === this.#deps.self) return this.#local
    const session = this.#sessions.get(node) ?? new WatchSession(this.#deps, this.#random, node, this.#changed)
    this.#sessions.set(node, session)
    return session
  }

  #tick(): void {
    this.#changed(this.#polled)
    for (const session of this.#sessions.values()) session.tick()
  }

  #metadataChanged(snapshot: Snapshot): void {
    for (const target of this.#targets.values()) this.#assign(target, this.#replicasOf(target, snapshot))
    this.#changed(this.#targets.keys())
  }

  readonly #changed = (ids: Iterable<number>): void => {
    const wasIdle = this.#unannounced.size === 0
    for (const id of ids)
      for (const watch of this.#targets.get(id)?.watches ?? []) if (watch.invalidate()) this.#unannounced.add(watch)
    // oxlint-disable-next-line typescript/no-unnecessary-condition -- The loop adds to the set.
    if (wasIdle && this.#unannounced.size > 0) this.#deps.clock.atTurnEnd(this.#announce)
  }

  readonly #announce = (): void => {
    let left = ANNOUNCEMENTS_PER_TURN
    for (const watch of this.#unannounced) {
      if (left-- === 0) return this.#deps.clock.atTurnEnd(this.#announce)
      this.#unannounced.delete(watch)
      watch.announce()
    }
  }
}

/** Returns null if the whole partition should be watched. */
function encodedSlices(slices: WatchedRead["slices"]): Buffer | null {
  if (slices === null || slices.length === 0) return null
  const out = new ByteWriter(64)
  encodeSlices(slices, out)
  return out.length > MAX_SLICES_BYTES ? null : out.view()
}
