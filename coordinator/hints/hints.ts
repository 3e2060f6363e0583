// Hinted handoff: mutations that a replica missed are stored on disk until it can receive them.
//
// 1. `add` copies the mutation into the peer's buffer, which is written to the peer's file at the end of the event loop
//    iteration. A peer that has been unreachable for longer than the hint window, or whose hints have reached the size
//    limit, gets no more hints; only repair can then bring it up to date.
// 2. A peer's files are delivered while it is up (hint-delivery.ts).
// 3. Hints for a node that has left the cluster are delivered too, to the current owners of their ranges.
//
// Disk errors are passed to disk_failure_policy. Whatever the policy does, the remaining hints are still delivered.
//
// INVARIANT: no hint is for a view's table (writes/write-hints.ts). Base replicas track and resend view updates
// themselves.
import { CorruptionError } from "../../data/support/bytes.ts"
import { DEFAULT_SIZES, type InternalSizes } from "../../data/support/internal-sizes.ts"
import type { Epoch } from "../../data/schema/schema.ts"
import type { Clock, Timer } from "../../runtime/clock.ts"
import { type Disk, DiskError, parentOf, readWhole, syncDirectory, syncFilesIn } from "../../runtime/disk.ts"
import type { NodeId } from "../../runtime/network.ts"
import { Buffer, type MaybePromise } from "../../runtime/pure.ts"
import type { ClusterMetadata, Liveness } from "../cluster/cluster-metadata.ts"
import { NO_RATE_LIMIT, type RateLimiter } from "../requests/backlog-rate-limiter.ts"
import type { HintSink } from "../requests/coordinator-deps.ts"
import { type DeliverHint, HintDelivery } from "./hint-delivery.ts"
import { HINT_HEADER_SIZE, type HintHeader, UNMARKED_VERSION, decodeHintHeader } from "./hint-file.ts"
import { settleInherited } from "./inherited-file.ts"
import { PeerHints, parseHintFileName } from "./peer-hints.ts"

export interface HintsOptions {
  readonly sizes?: InternalSizes
  readonly disk: Disk
  /** The hints directory, which is created if it is missing. */
  readonly directory: string
  readonly clock: Clock
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly log: (line: string) => void
  /** Called when a disk operation fails. */
  readonly diskFailed: (error: DiskError) => void
  readonly maxBytesPerPeer?: number
  readonly maxWindowMs?: number
  readonly rateLimiter?: RateLimiter
  /** Whether `store` waits for a sync. True when commitlog_sync is batch or group. */
  readonly syncsBeforeAck?: boolean
}

export interface PendingHints {
  readonly node: NodeId
  readonly files: number
  /** Microseconds since 1970. */
  readonly oldestMicros: number
  readonly newestMicros: number
}

/** A count of the hints that a peer rejected permanently. */
export interface RejectedHints {
  readonly node: NodeId
  /** The number rejected since this node started. */
  readonly count: number
}

const MAX_BYTES_PER_PEER = 1024 * 1024 * 1024
const MAX_WINDOW_MS = 3 * 60 * 60 * 1000
const INTERVAL_MS = 1000

/** Stores this node's hints for all peers, and schedules their delivery. */
export class Hints implements HintSink {
  /** Operator switches: `isEnabled` controls whether new hints are stored, and `isPaused` suspends delivery. */
  isEnabled = true
  isPaused = false
  #truncations = 0
  readonly #options: HintsOptions
  readonly #peers = new Map<NodeId, PeerHints>()
  readonly #peersWithBufferedHints = new Set<PeerHints>()
  #delivery: HintDelivery | null = null
  #timer: Timer | null = null
  #stopped = false
  #isDirectoryDurable = false
  /** The sync shared by all `store` calls in the current event loop iteration. */
  #storing: Promise<boolean> | null = null

  /** Loads the hint files left by an earlier process. */
  constructor(options: HintsOptions) {
    this.#options = options
    const { disk, directory } = options
    disk.makeDirectory(directory)
    for (const name of disk.list(directory)) {
      const parsed = parseHintFileName(name)
      if (parsed === null) continue
      try {
        this.#adopt(`${directory}/${name}`, parsed.node, parsed.sequence)
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        // An unreadable file stays on disk, and the next start tries it again.
        options.diskFailed(error)
      }
    }
  }

  add(node: NodeId, mutation: Buffer, createdEpoch: Epoch, writtenAtSeconds = Infinity): boolean {
    const { clock, maxBytesPerPeer = MAX_BYTES_PER_PEER, maxWindowMs = MAX_WINDOW_MS } = this.#options
    if (this.#stopped || !this.isEnabled) return false
    const peer = this.#peer(node)
    const nowMicros = clock.nowMicros()
    if (
      peer.bytes + mutation.length > maxBytesPerPeer ||
      nowMicros - Math.max(peer.oldestMicros, peer.heardAtMicros) > maxWindowMs * 1000
    )
      return false
    peer.append(mutation, createdEpoch, Math.max(0, Math.floor(Math.min(writtenAtSeconds, nowMicros / 1_000_000))))
    if (this.#peersWithBufferedHints.size === 0) clock.atTurnEnd(() => this.writeOut())
    this.#peersWithBufferedHints.add(peer)
    return true
  }

  /** Writes all buffered hints to their files. Returns false if any were lost to a disk error. */
  writeOut(): boolean {
    let areKept = true
    for (const peer of this.#peersWithBufferedHints) {
      try {
        peer.writeOut(this.#options.clock.nowMicros())
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        areKept = false
        // A full disk fails on every write. Report the error once, until a write succeeds again.
        if (peer.lastErrorCode === error.code) continue
        peer.lastErrorCode = error.code
        this.#options.log(`hints for node ${peer.node} are lost: ${error.message}`)
        this.#options.diskFailed(error)
      }
    }
    this.#peersWithBufferedHints.clear()
    return areKept
  }

  store(): MaybePromise<boolean> {
    if (!this.writeOut()) return false
    if (this.#options.syncsBeforeAck !== true) return true
    // All hints added in this event loop iteration share one sync.
    this.#storing ??= new Promise((resolve) => {
      this.#options.clock.atTurnEnd(() => {
        this.#storing = null
        resolve(this.#sync())
      })
    })
    return this.#storing
  }

  async #sync(): Promise<boolean> {
    try {
      // A newly created hints directory must survive a power loss too.
      if (!this.#isDirectoryDurable) await syncDirectory(this.#options.disk, parentOf(this.#options.directory))
      this.#isDirectoryDurable = true
      await Promise.all([...this.#peers.values()].map((peer) => peer.synced()))
      return true
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#options.log(`hints may be lost: ${error.message}`)
      this.#options.diskFailed(error)
      return false
    }
  }

  /** Makes the files of earlier processes durable. Call it before `start`. */
  async syncInherited(): Promise<void> {
    const { disk, directory, log, diskFailed } = this.#options
    const files = [...this.#peers.values()].flatMap(({ sealed }) => sealed)
    try {
      for (const file of files) {
        const tornBytes = await settleInherited(disk, file)
        if (tornBytes > 0) log(`hint file ${file.path} ended in ${tornBytes} invalid bytes that were never synced`)
      }
      await syncFilesIn(
        disk,
        directory,
        files.map(({ path }) => path),
      )
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      diskFailed(error)
    }
  }

  /** Starts periodic delivery. */
  start(deliver: DeliverHint): void {
    const { disk, clock, metadata, log, diskFailed, rateLimiter = NO_RATE_LIMIT } = this.#options
    this.#delivery = new HintDelivery({
      disk,
      clock,
      metadata,
      log,
      diskFailed,
      deliver,
      rateLimiter,
      sizes: this.#options.sizes ?? DEFAULT_SIZES,
      writeOut: () => this.writeOut(),
      isStopped: () => this.#isHalted,
    })
    this.#timer = clock.every(INTERVAL_MS, () => this.#tick())
    this.#tick()
  }

  /** Starts delivery to a peer that has just come up, without waiting for the next tick. */
  nodeUp(node: NodeId): void {
    const peer = this.#peers.get(node)
    if (peer === undefined) return
    peer.pausedUntilMs = 0
    this.#startDelivery(peer)
  }

  get #isHalted(): boolean {
    return this.#stopped || this.isPaused || this.#truncations > 0
  }

  /** Discards the hints for one peer, or for all peers if `node` is null. Waits first for deliveries in progress. */
  async truncate(node: NodeId | null): Promise<void> {
    const chosen = (): PeerHints[] => [...this.#peers.values()].filter((peer) => node === null || peer.node === node)
    this.#truncations++
    while (!this.#stopped && chosen().some(({ isDelivering }) => isDelivering)) await this.#options.clock.sleep(10)
    this.#truncations--
    for (const peer of chosen()) this.#deleteHints(peer)
  }

  /** The peers for which hints are stored, including former members. */
  get pendingPeers(): NodeId[] {
    return [...this.#peers.values()].filter(({ isEmpty }) => !isEmpty).map(({ node }) => node)
  }

  /** The size of the hints stored for a peer. */
  pendingBytes(node: NodeId): number {
    const peer = this.#peers.get(node)
    return peer === undefined || peer.isEmpty ? 0 : peer.bytes
  }

  /** Summarizes each peer's hint files. A file's time is that of its first hint. */
  pendingFiles(): PendingHints[] {
    return [...this.#peers.values()]
      .filter((peer) => peer.fileCount > 0)
      .map(({ node, fileCount, oldestMicros, newestMicros }) => ({
        node,
        files: fileCount,
        oldestMicros,
        newestMicros,
      }))
  }

  refused(): RejectedHints[] {
    return [...this.#peers.values()]
      .filter((peer) => peer.rejectedCount > 0)
      .map(({ node, rejectedCount }) => ({ node, count: rejectedCount }))
  }

  stop(): void {
    this.writeOut()
    this.#stopped = true
    if (this.#timer !== null) this.#options.clock.cancel(this.#timer)
    for (const peer of this.#peers.values()) peer.close()
  }

  #adopt(path: string, node: NodeId, sequence: number): void {
    const { disk, log } = this.#options
    const file = disk.readFile(path)
    const { size } = file
    let header: HintHeader | null
    try {
      const head = Buffer.alloc(HINT_HEADER_SIZE)
      header = decodeHintHeader(head.subarray(0, file.readNow(head, 0)), () => readWhole(disk, path))
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
      log(`hint file ${path} is damaged and was quarantined: ${error.message}`)
      disk.rename(path, `${path}.damaged`)
      return
    } finally {
      file.close()
    }
    if (header === null) return disk.remove(path)
    const { createdAtMicros, version } = header
    const mayHaveGaps = version !== UNMARKED_VERSION
    this.#peer(node).adopt(
      { path, createdAtMicros, mayHaveGaps, size, deliveredTo: HINT_HEADER_SIZE, refused: [] },
      sequence,
    )
  }

  #peer(node: NodeId): PeerHints {
    let peer = this.#peers.get(node)
    if (peer === undefined) {
      const { disk, directory, sizes = DEFAULT_SIZES } = this.#options
      peer = new PeerHints(disk, directory, node, sizes.hintFileBytes)
      this.#peers.set(node, peer)
    }
    return peer
  }

  #tick(): void {
    for (const peer of this.#peers.values()) this.#startDelivery(peer)
  }

  /** Deletes all of a peer's hints, at an operator's request. */
  #deleteHints(peer: PeerHints): void {
    if (peer.isDelivering) return
    this.writeOut()
    peer.seal()
    this.#peers.delete(peer.node)
    for (const file of peer.sealed.slice()) {
      try {
        peer.remove(file)
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        this.#options.diskFailed(error)
      }
    }
  }

  #startDelivery(peer: PeerHints): void {
    const delivery = this.#delivery
    if (this.#isHalted || delivery === null || peer.isDelivering || peer.isEmpty) return
    if (!this.#options.liveness.isAlive(peer.node) && this.#options.metadata.current().nodes.has(peer.node)) return
    if (this.#options.clock.monotonicMs() < peer.pausedUntilMs) return
    peer.isDelivering = true
    void delivery.deliverAll(peer).finally(() => {
      peer.isDelivering = false
    })
  }
}
