// Waits for the intents that block this node's transactions, and recovers those that stay. All transactions that wait
// for one intent share its polls, and the time for which it has been known.
import { allTimeouts } from "../requests/coordinator-deps.ts"
import { type Intent, isAnnounced, partitionName } from "./intents.ts"
import { Quorums, type TransactionDeps } from "./quorums.ts"
import { recover } from "./recovery.ts"
import { coordinatorOf } from "./lane-pool.ts"
import { RequestError } from "../../cql/errors.ts"

const MAX_POLL_MS = 50

export interface Blocker {
  readonly intent: Intent
  readonly sinceMs: number
  /** The number of attempts that have met the intent. */
  waiters: number
}

export class Blockers {
  /** The number of intents that this node has removed for their coordinators. */
  recovered = 0
  readonly #deps: TransactionDeps
  readonly #known = new Map<string, Blocker & { readonly gone: Promise<void> }>()

  constructor(deps: TransactionDeps) {
    this.#deps = deps
  }

  get current(): Iterable<Blocker> {
    return this.#known.values()
  }

  /** Resolves when the intent's attempt is aborted or applied. Rejects with a RequestError. */
  outlast(keyspace: string, intent: Intent): Promise<void> {
    const { lane, attempt, mode, table, key } = intent
    const name = `${lane.toString("latin1")} ${attempt} ${mode} ${partitionName(table, key)}`
    const join = (): Promise<void> => this.#join(name, keyspace, intent)
    // A watch that began before this call may fail from a fault that is over by now.
    return this.#known.has(name)
      ? join().catch((error: unknown) => (error instanceof RequestError ? join() : Promise.reject(error)))
      : join()
  }

  #join(name: string, keyspace: string, intent: Intent): Promise<void> {
    let blocker = this.#known.get(name)
    if (blocker === undefined) {
      const sinceMs = this.#deps.clock.monotonicMs()
      const gone = this.#watch(new Quorums(this.#deps, keyspace), intent, sinceMs)
      blocker = { intent, sinceMs, waiters: 0, gone: gone.finally(() => this.#known.delete(name)) }
      this.#known.set(name, blocker)
    }
    blocker.waiters++
    return blocker.gone
  }

  async #watch(quorums: Quorums, intent: Intent, sinceMs: number): Promise<void> {
    const { clock, coordinator } = this.#deps
    const { casContentionMs, readMs, writeMs } = allTimeouts(coordinator.timeouts)
    // Recovery is safe at any time. Only a transaction that can still commit gains from more time after an abort.
    const mayCommit = (): boolean =>
      coordinator.clusterView.isAlive(coordinatorOf(intent.lane)) &&
      clock.nowMicros() < intent.arrivedMicros + 1000 * Math.max(readMs, writeMs)
    const timeoutMs = (): number => casContentionMs * (mayCommit() ? 2 ** intent.aborts : 1)
    for (let waitedMs = 0; waitedMs < timeoutMs(); waitedMs = clock.monotonicMs() - sinceMs) {
      await clock.sleep(Math.min(MAX_POLL_MS, 1 + waitedMs / 2))
      if (!(await isAnnounced(quorums, intent, intent))) return
    }
    await recover(quorums, intent)
    this.recovered++
  }
}
