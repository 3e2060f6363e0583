// Hint delivery: sends a peer its hints, file by file, in batches.
//
//   the peer's response             the hint
//   acknowledged                    is done
//   temporary failure               is retried later, after all others; the pause between attempts doubles
//   permanent failure (corrupt)     is moved to a separate file, and counted
//   none, for the whole batch       stays, as do all others: the peer is unreachable
//
// 1. A file is removed when the peer has responded to all of it. After a restart, delivery starts again at the first
//    remaining file; delivering a hint twice is harmless.
// 2. The peer applies a hint as an ordinary write, and so derives the view updates itself. This node skips updates if
//    their table has since been truncated or dropped, or if they are older than gc_grace_seconds and their tombstones
//    may be purged.
// 3. A file that cannot be read stays and is retried. A corrupt file is delivered up to the damage, then quarantined.
//
// INVARIANT: a hint that keeps failing does not block the hints behind it.
import { UnavailableError, WriteFailureError, type RequestError } from "../../cql/errors.ts"
import { CorruptionError } from "../../data/support/bytes.ts"
import type { InternalSizes } from "../../data/support/internal-sizes.ts"
import { firstTable, keepUpdates, tablesOf } from "../../data/rows/mutation-updates.ts"
import { purgeMarkOf } from "../../data/store/purge-mark.ts"
import type { Epoch, TableId } from "../../data/schema/schema.ts"
import type { Clock } from "../../runtime/clock.ts"
import { type Disk, DiskError, readWhole } from "../../runtime/disk.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import type { RateLimiter } from "../requests/backlog-rate-limiter.ts"
import { type Completion, ORIGIN } from "../requests/coordinator.ts"
import { UndeliverableError } from "../requests/failure.ts"
import { isTruncatedOrDropped } from "../writes/local-writes.ts"
import { type HintRecord, decodeHint } from "./hint-file.ts"
import type { HintFile, PeerHints } from "./peer-hints.ts"
import { predatesTransactions } from "../../data/schema/write-fence.ts"

const FIRST_PAUSE_MS = 1000
const MAX_PAUSE_MS = 60_000

/**
 * Sends one hint to its peer, and completes with the peer's acknowledgement or an error. If the peer no longer owns the
 * range, the hint goes to the current owners, and any new hints for them keep its age.
 */
export type DeliverHint = (
  keyspace: string,
  mutation: Buffer,
  createdEpoch: Epoch,
  to: NodeId,
  completion: Completion,
) => void

export interface HintDeliveryOptions {
  readonly disk: Disk
  readonly clock: Clock
  readonly metadata: ClusterMetadata
  readonly log: (line: string) => void
  readonly diskFailed: (error: DiskError) => void
  readonly deliver: DeliverHint
  readonly sizes: InternalSizes
  readonly rateLimiter: RateLimiter
  /** Writes all buffered hints to their files. */
  readonly writeOut: () => void
  readonly isStopped: () => boolean
}

/**
 * The cases of the table above: acknowledged ("taken"), temporary failure ("refused"), permanent failure ("never") and
 * no response ("none").
 */
type HintOutcome = "taken" | "refused" | "never" | "none"

function outcomeOf(error: RequestError | null): HintOutcome {
  if (error === null) return "taken"
  if (error instanceof UndeliverableError) return "never"
  // A hint for a range that has moved needs a quorum of its owners, which says nothing about the peer.
  return error instanceof WriteFailureError || error instanceof UnavailableError ? "refused" : "none"
}

export class HintDelivery {
  readonly #options: HintDeliveryOptions

  constructor(options: HintDeliveryOptions) {
    this.#options = options
  }

  /** Makes one delivery attempt for every hint currently stored for the peer, then sets the pause before the next. */
  async deliverAll(peer: PeerHints): Promise<void> {
    const { clock, diskFailed, writeOut, isStopped } = this.#options
    writeOut()
    peer.seal()
    let isAllDone = true
    for (const file of peer.sealed.slice()) {
      if (isStopped()) return
      try {
        if (!(await this.#deliverFile(peer, file))) return
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        diskFailed(error)
      }
      if (file.refused.length > 0 || peer.sealed.includes(file)) isAllDone = false
    }
    peer.pauseMs = isAllDone ? 0 : Math.min(Math.max(peer.pauseMs * 2, FIRST_PAUSE_MS), MAX_PAUSE_MS)
    peer.pausedUntilMs = clock.monotonicMs() + peer.pauseMs
  }

  /** Delivers one file. Returns false if the peer is unreachable or delivery was stopped. Throws DiskError. */
  async #deliverFile(peer: PeerHints, file: HintFile): Promise<boolean> {
    const { disk, log, isStopped } = this.#options
    const content = readWhole(disk, file.path)
    try {
      while (file.deliveredTo < content.length) {
        const end = await this.#deliverBatch(peer, file, content)
        if (end < 0 || isStopped()) return false
        // No progress means a torn tail, which ends the file.
        if (end === file.deliveredTo) break
        file.deliveredTo = end
      }
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
      log(`hint file ${file.path} is damaged; the rest of it is quarantined: ${error.message}`)
      await this.#requeueFailed(peer, file)
      peer.quarantine(file)
      return true
    }
    await this.#requeueFailed(peer, file)
    peer.remove(file)
    return true
  }

  /**
   * Delivers one batch. Returns the offset up to which the file is handled, or -1 if the peer responded to none of it.
   */
  async #deliverBatch(peer: PeerHints, file: HintFile, content: Buffer): Promise<number> {
    const { clock, log, sizes, rateLimiter } = this.#options
    const hints: HintRecord[] = []
    const waiting: Promise<HintOutcome>[] = []
    let at = file.deliveredTo
    let bytes = 0
    // Wait until the earlier rows are paid for. That also tells the limiter whether clients are being served now.
    await rateLimiter.take(0)
    const maxHints = Math.min(sizes.hintBatch, rateLimiter.burstRows ?? Infinity)
    try {
      while (waiting.length < maxHints && bytes < sizes.hintBatchBytes) {
        const hint = decodeHint(content, at, file.mayHaveGaps)
        if (hint === null) break
        const answer = this.#deliver(peer.node, hint)
        at = hint.end
        if (answer === null) continue
        hints.push(hint)
        bytes += hint.mutation.length
        waiting.push(answer)
      }
    } catch (error) {
      // The hints already sent may need a retry, so finish this batch. The next one starts at the damage, and throws.
      if (!(error instanceof CorruptionError) || waiting.length === 0) throw error
    }
    const [answers] = await Promise.all([Promise.all(waiting), rateLimiter.take(waiting.length)])
    if (answers.length === 0) return at
    if (answers.every((answer) => answer === "none")) return -1
    peer.heardAtMicros = clock.nowMicros()
    for (const [index, answer] of answers.entries()) {
      const hint = hints[index] as HintRecord
      if (answer === "never")
        log(
          `node ${peer.node} permanently rejected a hint; it is stored in ${peer.storeRejected(hint, clock.nowMicros())}`,
        )
      else if (answer !== "taken") file.refused.push(hint)
    }
    return at
  }

  /** Sends the updates of a hint that are still valid. Returns null if there are none. */
  #deliver(to: NodeId, hint: HintRecord): Promise<HintOutcome> | null {
    const { clock, metadata, deliver } = this.#options
    const snapshot = metadata.current()
    if (predatesTransactions(tablesOf(hint.mutation), hint.createdEpoch, snapshot.schema)) return null
    const nowSeconds = clock.nowMicros() / 1_000_000
    const isValid = (id: TableId): boolean => {
      const table = snapshot.schema.tableById(id)
      if (table === null || isTruncatedOrDropped(id, hint.createdEpoch, snapshot)) return false
      const validFrom = Math.max(nowSeconds - table.options.gcGraceSeconds, purgeMarkOf(table.descriptor, nowSeconds))
      return hint.writtenAtSeconds > validFrom
    }
    // The record of a Paxos commit goes with the user's update. Without it, the peer counts the update as unfinished.
    const paxos = snapshot.schema.table("system", "paxos")?.id
    const mutation = keepUpdates(hint.mutation, (id) => isValid(id === paxos ? firstTable(hint.mutation) : id))
    const keyspace = mutation === null ? undefined : snapshot.schema.tableById(firstTable(mutation))?.keyspace
    if (mutation === null || keyspace === undefined) return null
    return new Promise((resolve) => {
      const origin = { beganMicros: hint.writtenAtSeconds * 1_000_000, kind: ORIGIN.stored }
      deliver(keyspace, mutation, hint.createdEpoch, to, { origin, done: (error) => resolve(outcomeOf(error)) })
    })
  }

  /**
   * Appends a file's failed hints to the end of the peer's queue and syncs them. This must finish before the file is
   * removed, or a crash in between would lose them.
   */
  async #requeueFailed(peer: PeerHints, file: HintFile): Promise<void> {
    if (file.refused.length === 0) return
    // Write out other buffered hints first, so that a failure to write those is handled as usual and not thrown here.
    this.#options.writeOut()
    for (const { mutation, createdEpoch, writtenAtSeconds } of file.refused)
      peer.append(mutation, createdEpoch, writtenAtSeconds)
    peer.writeOut(this.#options.clock.nowMicros())
    await peer.synced()
  }
}
