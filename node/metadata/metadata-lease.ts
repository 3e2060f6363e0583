// Metadata leases keep a node from serving clients with a schema or roles older than those that were acknowledged.
//
// A change cannot wait forever for a node that is down or ailing, yet that node may still have clients. So a request
// runs under a lease, or after its node has caught up with the leader, and a change is acknowledged only when each node
// has applied it or has no lease.
//
// 1. The node regularly asks the leader for the commit index (leader-poll.ts). The response grants a lease, counted from
//    when the request was sent. The leader records it (granted-leases.ts).
// 2. An ailing node gets the commit index without a lease, so that changes need not wait for it.
// 3. No lease lasts beyond MAX_LAG_MS after the commit of an entry that its holder has not applied. A change can
//    therefore be acknowledged after APPLY_TIMEOUT_MS, whatever the other nodes do.
//
// In a large cluster, a node without client requests lets its lease expire, so that the leader's idle traffic is bounded.
// Its next request waits for one round trip.
//
// | state      | condition                                               | client requests                     |
// |------------|---------------------------------------------------------|-------------------------------------|
// | leased     | the lease has not expired                               | run                                 |
// | in doubt   | no lease                                                | wait until the node has caught up   |
// | leaderless | no lease, and no leader has responded                   | run, since data needs no leader     |
// | outdated   | no lease, and the node knows of a change that it lacks  | wait, and fail if catching up fails |
//
// In a cluster with several data centres, a node without a lease also asks a majority of its own centre (home-poll.ts), and
// either answer releases its requests. While that majority is up, a leaderless node asks it before each request, and an epoch
// that the node has only heard of from another centre does not make it outdated.
import { APPLY_TIMEOUT_MS } from "../../coordinator/cluster/cluster-metadata.ts"
import type { Epoch } from "../../data/schema/schema.ts"
import type { MaybePromise } from "../../runtime/pure.ts"
import type { HomePoll } from "./home-poll.ts"
import { LeaderPoll, type LeaderPollDeps } from "./leader-poll.ts"

const LEASE_MS = 3000
/** The margin allows for clocks that run at different rates. */
const MAX_LAG_MS = 0.85 * APPLY_TIMEOUT_MS
const RENEWAL_MS = 1000
/**
 * The minimum time between renewal requests. Each one costs the leader a round trip to all voters, so a node must not
 * send one at every peer's heartbeat.
 */
const RENEWAL_RETRY_MS = 300
/** How long a caller waits for this node to apply the entries that the leader has reported. */
const CATCH_UP_TIMEOUT_MS = 4000
const UNUSED_MS = 10_000

export interface MetadataLeaseDeps extends LeaderPollDeps {
  /** Returns the epoch that this node has applied. */
  readonly epoch: () => Epoch
  /** Whether this node lacks an entry that clients may notice, up to `leaderEpoch` or any other epoch that it knows of. */
  readonly missesChanges: (leaderEpoch: Epoch) => boolean
  /** The same, up to `homeEpoch` or any other epoch that this node knows of from its own data centre. */
  readonly missesChangesAtHome: (homeEpoch: Epoch) => boolean
  readonly home: Pick<HomePoll, "isReachable" | "highestEpoch">
  /** Whether this node is the cluster's only member. */
  readonly isOnlyMember: () => boolean
  /** Whether a lease that no request has used for UNUSED_MS is left to expire. */
  readonly mayLapse: () => boolean
  readonly isAnyPeerUp: () => boolean
  /** Resolves with true once the condition holds, or with false at the deadline. */
  readonly waitUntil: (condition: () => boolean, deadlineMs: number) => Promise<boolean>
}

/** Whether this node has what it needs of the entries up to the epoch. */
type HasReached = (epoch: Epoch) => boolean

/** A response that grants a lease. Every entry that was committed before `askedMs` is at most `epoch`. */
interface Grant {
  readonly askedMs: number
  readonly epoch: Epoch
}

export class MetadataLease {
  readonly #deps: MetadataLeaseDeps
  readonly #poll: LeaderPoll
  #leaseEndMs = -Infinity
  /** This node has applied every entry that was committed before this time. */
  #currentAsOfMs = -Infinity
  /** The recent grants whose epochs this node has not applied yet. */
  #pendingGrants: Grant[] = []
  #leaderEpoch: Epoch = 0
  #homeEpoch: Epoch = 0
  /** When the last response without a lease arrived. */
  #deniedMs = -Infinity
  #usedMs = -Infinity
  #isLeaderless = false
  /** The epoch at which this node last failed to catch up while it was outdated. */
  #stuckEpoch: Epoch | null = null

  constructor(deps: MetadataLeaseDeps) {
    this.#deps = deps
    this.#poll = new LeaderPoll(deps, () => this.#isLeased(deps.clock.monotonicMs()))
  }

  isInDoubt(nowMs: number): boolean {
    this.#usedMs = nowMs
    return !this.#isLeased(nowMs) && (this.#deps.home.isReachable || !this.#mayRunUnchecked)
  }

  /**
   * Whether a renewal is overdue, because links are slow or lose messages. The node must not quiesce (slow down its
   * heartbeats while idle) then, since heartbeats trigger the retries.
   */
  get isRenewalOverdue(): boolean {
    return this.#poll.isOverdue
  }

  get isOutdated(): boolean {
    const { clock, home, missesChangesAtHome } = this.#deps
    return (
      !this.#isLeased(clock.monotonicMs()) &&
      (home.isReachable ? missesChangesAtHome(this.#homeEpoch) : this.#missesChanges)
    )
  }

  /** Called for each heartbeat from a peer, before the peer is marked as up. Renews the lease if that is due. */
  onHeartbeat(): void {
    const nowMs = this.#deps.clock.monotonicMs()
    this.#poll.onHeartbeat()
    const renewalMs = Math.max(this.#leaseEndMs - LEASE_MS, this.#deniedMs) + RENEWAL_MS
    if (nowMs <= Math.max(renewalMs, this.#poll.lastAskedMs + RENEWAL_RETRY_MS)) return
    // A node that has lost the leader keeps asking, since only a response ends that state.
    const isUnanswered = this.#isLeaderless || this.#poll.isUnanswered
    if (isUnanswered || nowMs - this.#usedMs < UNUSED_MS || !this.#deps.mayLapse()) this.#poll.ask()
  }

  onResponse(requestId: number, epoch: Epoch, isGranted: boolean): void {
    const nowMs = this.#deps.clock.monotonicMs()
    // However late it is, a denial shows that there is a leader, and that changes do not wait for this node.
    if (!isGranted) {
      this.#deniedMs = nowMs
      this.#isLeaderless = false
    }
    const askedMs = this.#poll.onResponse(requestId, epoch)
    if (askedMs === null) return
    this.#isLeaderless = false
    this.#leaderEpoch = Math.max(this.#leaderEpoch, epoch)
    if (!isGranted) return
    this.#pendingGrants = this.#pendingGrants.filter((grant) => nowMs < grant.askedMs + MAX_LAG_MS)
    this.#pendingGrants.push({ askedMs, epoch })
    this.#takeAppliedGrants()
    // While the lease is valid, changes wait for this node, so it can be extended right away. After it has expired,
    // changes may have been acknowledged without this node, which must apply them first.
    if (nowMs <= this.#leaseEndMs) this.#extendTo(Math.min(askedMs + LEASE_MS, this.#currentAsOfMs + MAX_LAG_MS))
  }

  /**
   * Catches up with the leader. Resolves with true once this node has applied everything committed before the call, and
   * with false if no leader responds or the epoch cannot be applied in time.
   */
  catchUpToLatest(): MaybePromise<boolean> {
    if (this.#deps.isOnlyMember()) return true
    if (this.#isCutOff || this.#isStuck) return false
    return this.#catchUp((epoch) => this.#deps.epoch() >= epoch)
  }

  /** Like `catchUpToLatest`, but the changes that were acknowledged without a warning suffice. */
  catchUpAtHome(): MaybePromise<boolean> {
    const { home, epoch } = this.#deps
    const hasApplied = (wanted: Epoch): boolean => epoch() >= wanted
    return home.isReachable && !this.#isStuck && this.#catchUpWithEither(hasApplied, hasApplied)
  }

  /** Catches up as far as clients can notice. Resolves with whether requests that arrived before the call may run. */
  catchUpForRequests(): MaybePromise<boolean> {
    const { clock, home, epoch, isOnlyMember, missesChangesAtHome } = this.#deps
    if (isOnlyMember() || (this.#isCutOff && !this.#missesChanges)) return true
    if (this.#isStuck) return false
    const hasLeadersChanges = (leaderEpoch: Epoch): boolean => epoch() >= leaderEpoch || !this.#missesChanges
    const catchingUp = home.isReachable
      ? this.#catchUpWithEither(hasLeadersChanges, (homeEpoch) => !missesChangesAtHome(homeEpoch))
      : this.#catchUp(hasLeadersChanges)
    return catchingUp.then((hasCaughtUp) => hasCaughtUp || this.#isLeased(clock.monotonicMs()) || this.#mayRunUnchecked)
  }

  /** Resolves with true as soon as this node has caught up with the leader or at home, and with false if neither works. */
  #catchUpWithEither(withLeader: HasReached, atHome: HasReached): Promise<boolean> {
    const byHome = this.#deps.home.highestEpoch().then((epoch) => {
      this.#homeEpoch = Math.max(this.#homeEpoch, epoch ?? 0)
      return this.#reach(epoch, atHome)
    })
    // Heartbeats keep asking a leader that does not respond. Each request would otherwise be kept until its timeout.
    if (this.#isLeaderless) return byHome
    const byLeader = this.#catchUp(withLeader)
    return Promise.race([byHome.then((isDone) => isDone || byLeader), byLeader.then((isDone) => isDone || byHome)])
  }

  async #catchUp(hasReached: HasReached): Promise<boolean> {
    const { clock } = this.#deps
    const startedMs = clock.monotonicMs()
    const epoch = await this.#poll.commitIndex()
    if (epoch === null) this.#isLeaderless = this.#deniedMs < startedMs && !this.#isLeased(clock.monotonicMs())
    return this.#reach(epoch, hasReached)
  }

  /** Waits for the epoch of an answer. It is null if there was no answer. */
  async #reach(epoch: Epoch | null, hasReached: HasReached): Promise<boolean> {
    const { clock, waitUntil } = this.#deps
    const hasCaughtUp =
      epoch !== null &&
      (hasReached(epoch) || (await waitUntil(() => hasReached(epoch), clock.monotonicMs() + CATCH_UP_TIMEOUT_MS)))
    this.#takeAppliedGrants()
    if (!hasCaughtUp && this.isOutdated) this.#stuckEpoch = this.#deps.epoch()
    return hasCaughtUp
  }

  #takeAppliedGrants(): void {
    const applied = this.#deps.epoch()
    for (const { askedMs, epoch } of this.#pendingGrants)
      if (epoch <= applied) this.#currentAsOfMs = Math.max(this.#currentAsOfMs, askedMs)
    this.#pendingGrants = this.#pendingGrants.filter(({ epoch }) => epoch > applied)
    this.#extendTo(this.#currentAsOfMs + LEASE_MS)
  }

  #isLeased(nowMs: number): boolean {
    return nowMs <= this.#leaseEndMs || this.#deps.isOnlyMember()
  }
  get #missesChanges(): boolean {
    return this.#deps.missesChanges(Math.max(this.#leaderEpoch, this.#homeEpoch))
  }
  get #mayRunUnchecked(): boolean {
    return this.#isLeaderless && !this.#missesChanges
  }
  get #isCutOff(): boolean {
    return this.#isLeaderless && !this.#deps.isAnyPeerUp()
  }
  /** A node that makes no progress fails at once, so that its clients try another node. */
  get #isStuck(): boolean {
    return this.#stuckEpoch === this.#deps.epoch() && this.isOutdated
  }

  #extendTo(endMs: number): void {
    this.#leaseEndMs = Math.max(this.#leaseEndMs, endMs)
  }
}
