// Sends the entries of this node's base rows to their view replicas as files, one run after another
// (docs/internals/builds.md). For each run it
//
// 1. opens a transfer to every replica of the view, which sets their fences against purging;
// 2. scans base rows and derives their entries, until the run is full;
// 3. waits until those rows are durable, because a power loss could undo them, and sorts the run;
// 4. sends each replica the blocks of its ranges.
//
// If a replica has not installed its file, the run is repeated from its rows as they are then.
import { pushAll } from "../../../data/support/arrays.ts"
import type { SortedBlocks } from "../../../data/store/built-files.ts"
import { allDurable } from "../../../data/store/local-store.ts"
import { shownFullName } from "../../../data/schema/logical-schema.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { compareTokens } from "../../../data/ring/token.ts"
import type { Token, TokenRange } from "../../../data/ring/topology.ts"
import { resultWithin } from "../../../runtime/clock.ts"
import { formatEndpoint } from "../../../runtime/endpoint.ts"
import type { NodeId } from "../../../runtime/network.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { backoffMs } from "../../../runtime/scheduled-task.ts"
import { EntryScan, type EntryScanDeps, MAX_RUN_MS } from "../../builds/entry-scan.ts"
import type { ClusterMetadata, Snapshot } from "../../cluster/cluster-metadata.ts"
import { nodeName } from "../../cluster/node-names.ts"
import { ownersOf } from "../../cluster/range-ownership.ts"
import { unwrapPlaced } from "../state/range-job.ts"
import { baseTableOf } from "../state/view-state.ts"
import { OutgoingTransfer, type TransferDeps } from "./outgoing-transfer.ts"
import { ViewEntries, type ViewEntriesDeps } from "./view-entries.ts"

const FIRST_RETRY_MS = 100
const MAX_RETRY_MS = 10_000
const POLL_MS = 200
const LOG_INTERVAL_MS = 60_000

export interface FileSenderDeps extends EntryScanDeps, TransferDeps, ViewEntriesDeps {
  readonly metadata: ClusterMetadata
  readonly log: (line: string) => void
}

/** The work for which entries are sent. A position is an index into its ranges, and a token in that range. */
export interface SendJob {
  readonly view: TableSchema
  /** REQUIRES: none wraps around. */
  readonly ranges: readonly TokenRange[]
  isWanted(): boolean
  /** Delays the job after a step with this many rows. */
  wait(rows: number, index: number, token: Token): Promise<unknown>
  /** All view replicas durably have the entries of the rows before the position. */
  delivered(index: number, token: Token): Promise<void>
  /** Tells why a run must be repeated, and null once it has been delivered. */
  waitsFor?(cause: string | null): void
}

export class FileSender {
  /** The rows whose entries have been delivered. */
  rows = 0
  readonly #deps: FileSenderDeps
  readonly #job: SendJob
  readonly #scan: EntryScan
  #source: ViewEntries | null = null
  #runRows = 0
  /** A delay of the job that has outlasted its run. */
  #delay: Promise<unknown> | null = null
  /** The replicas that have failed since the last delivered run, with the times at which that was logged. */
  readonly #failed = new Map<NodeId, number>()

  /** `run` must follow. */
  constructor(deps: FileSenderDeps, base: TableSchema, job: SendJob) {
    this.#deps = deps
    this.#job = job
    this.#scan = new EntryScan(deps, base.id, job.view.id, job.ranges)
    this.#scan.rows.position = { index: 0, after: null }
  }

  /** Resolves with true once all entries are delivered, and with false if the job is no longer wanted. */
  async run(): Promise<boolean> {
    const { rows } = this.#scan
    try {
      for (let failures = 0; await this.#findRows();) {
        const { position } = rows
        const snapshot = this.#deps.metadata.current().scopeOf(this.#job.view)
        const lacking = await this.#sendRun(snapshot)
        if (!this.#isWanted()) return false
        if (lacking.length === 0 && !this.#hasMoved(snapshot)) {
          failures = 0
          this.#failed.clear()
          this.#job.waitsFor?.(null)
          this.rows += this.#runRows
          if (!rows.isDone) await this.#job.delivered(rows.position.index, rows.token)
        } else {
          rows.position = position
          await this.#awaitReplicas(lacking, snapshot, ++failures)
        }
        if (!rows.isDone) await this.#delay
      }
      return this.#isWanted()
    } finally {
      this.#job.waitsFor?.(null)
      this.#scan.close()
    }
  }

  readonly #isWanted = (): boolean => this.#job.isWanted() && this.#sourceNow() !== null

  readonly #sourceNow = (): ViewEntries | null => {
    const snapshot = this.#deps.metadata.current()
    const view = snapshot.schema.tableById(this.#job.view.id)
    const base = view && baseTableOf(snapshot, view)
    if (view === null || base === null) return null
    if (this.#source?.view !== view || this.#source.base !== base)
      this.#source = new ViewEntries(base, view, this.#deps)
    return this.#source
  }

  /** Passes over ranges without rows, which need no transfer. Resolves with false at the end. */
  async #findRows(): Promise<boolean> {
    const { rows } = this.#scan
    while (!rows.isDone) {
      await rows.prefetch()
      if (!this.#isWanted()) return false
      const { position } = rows
      if (rows.next().rowCount > 0) {
        rows.position = position
        return true
      }
      await this.#deps.clock.nextSlice()
    }
    return false
  }

  /** Returns the transfers to the replicas that lack their file. */
  async #sendRun(snapshot: Snapshot): Promise<OutgoingTransfer[]> {
    const { metadata, store } = this.#deps
    const { id, keyspace } = this.#job.view
    const isCurrent = (): boolean => this.#isWanted() && !this.#hasMoved(snapshot)
    const all = ownersOf(snapshot, keyspace).map((node) => new OutgoingTransfer(this.#deps, node, isCurrent))
    try {
      await Promise.all(all.map((transfer) => transfer.open(id, snapshot.epoch)))
      await this.#fill()
      const { epoch } = metadata.current()
      if (this.#scan.sorter.isEmpty || !this.#isWanted()) return []
      await allDurable(store())
      const files = await this.#sort(snapshot)
      const needed = all.filter(({ node }) => files.has(node))
      // A replica that keeps failing must not make the others store the same run again and again.
      const doubtful = needed.filter(({ node }) => this.#failed.has(node))
      for (const some of [doubtful, needed.filter((transfer) => !doubtful.includes(transfer))]) {
        await Promise.all(some.map((transfer) => transfer.send(files.get(transfer.node) as SortedBlocks, epoch)))
        const lacking = some.filter(({ failure }) => failure !== null)
        if (lacking.length > 0) return lacking
      }
      return []
    } finally {
      for (const transfer of all) transfer.close()
    }
  }

  async #fill(): Promise<void> {
    const { clock } = this.#deps
    const { rows, sorter } = this.#scan
    const endMs = clock.monotonicMs() + MAX_RUN_MS
    this.#runRows = 0
    this.#delay = null
    while (this.#isWanted()) {
      const count = await this.#scan.step(this.#sourceNow)
      this.#runRows += count
      if (rows.isDone) return
      const delay = this.#job.wait(count, rows.position.index, rows.token).then(() => true)
      const leftMs = endMs - clock.monotonicMs()
      if (!sorter.isFull && leftMs > 0 && (await resultWithin(clock, leftMs, delay, false))) continue
      this.#delay = delay
      return
    }
  }

  /** Returns the file of each replica that has entries in the run. */
  async #sort(snapshot: Snapshot): Promise<Map<NodeId, SortedBlocks>> {
    const placed = snapshot
      .ranges(this.#job.view.keyspace)
      .flatMap((range) => unwrapPlaced(range).map(({ end }) => ({ end, owners: range.placement.write.toSorted() })))
      .sort((a, b) => compareTokens(a.end, b.end))
      .filter(({ owners }, at, ring) => owners.join() !== ring[at + 1]?.owners.join())
    const parts = await this.#scan.sorter.sort(placed.map(({ end }) => end))
    const files = new Map<NodeId, { readonly dictionary: Uint8Array; readonly blocks: Buffer[] }>()
    for (const [at, { dictionary, blocks }] of parts.entries()) {
      for (const node of blocks.length === 0 ? [] : (placed[at]?.owners ?? [])) {
        if (!files.has(node)) files.set(node, { dictionary, blocks: [] })
        pushAll(files.get(node)?.blocks ?? [], blocks)
      }
    }
    return files
  }

  #hasMoved(snapshot: Snapshot): boolean {
    const { keyspace } = this.#job.view
    return this.#deps.metadata.current().ownersEpoch(keyspace) !== snapshot.ownersEpoch(keyspace)
  }

  async #awaitReplicas(lacking: readonly OutgoingTransfer[], snapshot: Snapshot, failures: number): Promise<void> {
    const { self, clock, liveness, log } = this.#deps
    if (this.#hasMoved(snapshot)) return
    for (const { node, failure } of lacking) {
      this.#job.waitsFor?.(`${nodeName(snapshot.nodes, node)} has not stored its entries: ${failure}`)
      if (clock.monotonicMs() - (this.#failed.get(node) ?? -Infinity) < LOG_INTERVAL_MS) continue
      this.#failed.set(node, clock.monotonicMs())
      log(`Entries of ${shownFullName(this.#job.view)} wait for ${addressOf(snapshot, node)}: ${failure}`)
    }
    const isDown = (): boolean => lacking.some(({ node }) => node !== self && !liveness.isAlive(node))
    const retryMs = clock.monotonicMs() + backoffMs(failures, FIRST_RETRY_MS, MAX_RETRY_MS)
    while ((isDown() || clock.monotonicMs() < retryMs) && this.#isWanted() && !this.#hasMoved(snapshot))
      await clock.sleep(POLL_MS)
  }
}

function addressOf({ nodes }: Snapshot, node: NodeId): string {
  const member = nodes.get(node)
  return member === undefined ? `node ${node}` : formatEndpoint(member.listenAddress, member.listenPort)
}
