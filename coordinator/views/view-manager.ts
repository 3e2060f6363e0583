// The views of one node, wired together: what a write derives, what is owed to whom, what arrives, what is built.
// Indexes are built beside them: they too are made of rows that are there already.
import { DEFAULT_SIZES, type InternalSizes } from "../../data/internal-sizes.ts"
import type { Derive, LocalStore, LogPosition } from "../../data/local-store.ts"
import type { TableId, TableSchema } from "../../data/schema.ts"
import type { Token } from "../../data/topology.ts"
import { isImmediate } from "../../data/view-maintenance.ts"
import type { ReportBug } from "../../runtime/bugs.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { ClusterMetadata, Liveness } from "../cluster/cluster-metadata.ts"
import type { Buckets } from "../cluster/ring-buckets.ts"
import { ClusterView } from "../cluster/cluster-view.ts"
import type { VoidedTables } from "../cluster/voided-tables.ts"
import type { Pace } from "../requests/backlog-pace.ts"
import type { WaitingRequests } from "../requests/waiting-requests.ts"
import type { MessageRouter } from "../requests/messages.ts"
import { IndexBuilder } from "../indexes/index-builder.ts"
import { IndexSweeper } from "../indexes/index-sweeper.ts"
import { BuildAgreement } from "./backfill/build-agreement.ts"
import { ViewBuilder } from "./backfill/builder.ts"
import { ViewMessenger, type ViewMessengerOptions } from "./outbox/delivery.ts"
import { ObligationCounter, createDerive } from "./entries/derive.ts"
import { type DirtyFile, DirtyRanges } from "./outbox/dirty-ranges.ts"
import { FailedRows } from "./entries/failed-rows.ts"
import { MAX_OPEN, Outbox, loadOf } from "./outbox/outbox.ts"
import { PartialEntries } from "./outbox/partial-entries.ts"
import { NO_BACKLOG, type ViewBacklog, backlogByView } from "./outbox/backlog.ts"
import type { CheckpointFile } from "./state/checkpoints.ts"
import type { JobProgress } from "./state/job-pace.ts"
import { KnownGaps } from "./scrub/known-gaps.ts"
import { Shipments } from "./backfill/shipments.ts"
import { SynchronousViews } from "./outbox/synchronous-views.ts"

export interface ViewManagerOptions {
  readonly self: number
  /** Differs from that of every earlier start of this node. */
  readonly incarnation: number
  readonly router: MessageRouter
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly clock: Clock
  readonly voided: VoidedTables
  readonly waiting: WaitingRequests
  /** The store is opened after the manager, since its replay reports obligations. */
  readonly store: () => LocalStore
  readonly log: (line: string) => void
  readonly reportBug: ReportBug
  /** Obligations kept in memory; unset: outbox.ts's own bound. */
  readonly maxOpen?: number
  /** Log segments that are kept for owners that are down, before dirty ranges take their place. */
  readonly maxSegments: number
  readonly dirtyFile: DirtyFile
  readonly buildFile: CheckpointFile
  readonly pace: Pace
  readonly sizes?: InternalSizes
}

export class ViewManager {
  /** To be handed to every LocalStore.apply. */
  readonly derive: Derive
  readonly dirty: DirtyRanges
  readonly gaps: KnownGaps
  readonly failedRows = new FailedRows()
  readonly synchronous: SynchronousViews
  readonly #outbox: Outbox
  readonly #messenger: ViewMessenger
  readonly #builder: ViewBuilder
  readonly #indexBuilder: IndexBuilder
  readonly #indexSweeper: IndexSweeper
  readonly #options: ViewManagerOptions
  readonly #maxOpen: number
  #unsubscribe: (() => void) | null = null
  /** Found in the log before the store was open; of segments with too many, only where they are. */
  readonly #replayed: { readonly bytes: Uint8Array; readonly position: LogPosition }[] = []
  readonly #replayedSegments = new Set<number>()
  #replayedBytes = 0
  #open = false

  constructor(options: ViewManagerOptions) {
    this.#options = options
    const { self, router, metadata, liveness, clock, store, log } = options
    const current = metadata.current.bind(metadata)
    this.#maxOpen = options.maxOpen ?? MAX_OPEN
    const { sizes = DEFAULT_SIZES } = options
    const partials = new PartialEntries()
    const counter = new ObligationCounter(options.incarnation)
    this.derive = createDerive(self, current, counter, partials, this.failedRows)
    const messenger = createMessenger(options, (target, batch, refused) => {
      this.#outbox.answered(target, batch, refused)
      shipments.answered(target, batch, refused)
      this.synchronous.look()
    })
    this.#messenger = messenger
    this.dirty = new DirtyRanges(options.dirtyFile)
    this.gaps = new KnownGaps(store, this.dirty)
    const backlog = { maxSegments: options.maxSegments, dirty: this.dirty, pace: options.pace }
    this.#outbox = new Outbox({
      self,
      backlog,
      store,
      current,
      liveness,
      clock,
      sizes,
      partials,
      delivery: messenger,
      maxOpen: this.#maxOpen,
    })
    const shipments = new Shipments({
      self,
      store,
      current,
      liveness,
      clock,
      delivery: messenger,
      nextNumber: (target) => this.#outbox.nextNumber(target),
    })
    const agreement = new BuildAgreement({ router, store, metadata, liveness, clock })
    this.#builder = new ViewBuilder({
      self,
      store,
      metadata,
      outbox: this.#outbox,
      shipments,
      agreement,
      clock,
      log,
      file: options.buildFile,
      maxOpenBytes: sizes.viewBuildBytes,
      failedRows: this.failedRows,
    })
    const hasUntoldDeletions = (): boolean => (store().untoldDeletions?.() ?? 0) > 0
    this.synchronous = new SynchronousViews(new ClusterView(self, metadata, liveness), clock, hasUntoldDeletions)
    this.#indexBuilder = new IndexBuilder({ self, store, metadata, clock, log })
    this.#indexSweeper = new IndexSweeper({ store, metadata, clock, log, sizes })
  }

  /**
   * View entries this node still owes others; a deletion of very many rows counts as one until all of them are known.
   */
  get pending(): number {
    const untold = this.#open ? (this.#options.store().untoldDeletions?.() ?? 0) : 0
    return this.#outbox.size + this.#replayed.length + this.#replayedSegments.size + untold
  }

  /**
   * View entries this node still owes others, by view; of those that are in the log alone only how many of all views
   * there are.
   */
  pendingByView(): { readonly byView: ReadonlyMap<TableId, number>; readonly inLog: number } {
    const byView = new Map([...backlogByView(this.#outbox.obligations)].map(([view, { rows }]) => [view, rows]))
    return { byView, inLog: this.pending - this.#outbox.kept }
  }

  /** What is owed to each view at this moment; for people, since it looks at each obligation. */
  backlogs(): (view: TableSchema) => ViewBacklog {
    const byView = backlogByView(this.#outbox.obligations)
    return (view) => {
      const kept = byView.get(view.id) ?? NO_BACKLOG
      const inLog = isImmediate(view) ? this.pending - this.#outbox.kept : 0
      const dirty = this.dirty.of(view.id).dirty | (this.#open ? this.gaps.of(view) : 0n)
      const dirtyBuckets = dirty.toString(2).replaceAll("0", "").length
      const age = this.#outbox.times.ageOf(kept.oldestVersion, inLog > 0, this.#options.clock.monotonicMs())
      return { ...kept, ...age, ...this.dirty.claimsOf(view.id), inLog, dirtyBuckets }
    }
  }

  /** See Outbox. */
  get lastVersion(): number {
    return this.#outbox.lastVersion
  }
  get pressing(): number {
    return this.#outbox.pressing
  }

  buildProgress(): Record<string, JobProgress> {
    return this.#builder.progress()
  }

  /**
   * StoreEvents.owed. While a view is being built everything is owed to it, and before `start` nobody knows what is (F2
   * of docs/internals/views.md).
   */
  owed(base: TableId): readonly Token[] | "all" {
    const { self, metadata } = this.#options
    const { schema, viewBuilds } = metadata.current()
    const views = schema.tableById(base)?.immediateViews ?? []
    if (!this.#open || views.some((view) => viewBuilds.get(view.id)?.get(self) !== "SUCCESS")) return "all"
    return this.#outbox.owedOf(base)
  }

  /** StoreEvents.obligation. */
  obligation(bytes: Uint8Array, position: LogPosition): void {
    if (this.#open) {
      this.synchronous.added(bytes, this.#outbox.add(bytes, position, this.#options.router.tracing.trace))
      return
    }
    const hasRoom = loadOf(this.#replayed.length, this.#replayedBytes) < this.#maxOpen
    this.#replayedBytes += bytes.length
    if (hasRoom) this.#replayed.push({ bytes, position })
    else this.#replayedSegments.add(position.segment)
  }

  /** REQUIRES: the store is open. */
  start(): void {
    const { metadata, store } = this.#options
    this.#open = true
    for (const { bytes, position } of this.#replayed) this.#outbox.add(bytes, position)
    this.#replayed.length = 0
    this.#outbox.times.readBack(this.#outbox.lastVersion)
    for (const segment of this.#replayedSegments) this.#outbox.addSegment(segment)
    this.#replayedSegments.clear()
    store().obligationsTaken(this.derive)
    this.#unsubscribe = metadata.subscribe((next, previous) => {
      this.#outbox.metadataChanged(next, previous)
      this.synchronous.follow(next)
    })
    this.synchronous.follow(metadata.current())
    this.#outbox.start()
    this.#builder.start()
    this.#indexBuilder.start()
    this.#indexSweeper.start()
  }

  /** See ViewBuilder.tellAgain. */
  tellAgain(view: TableSchema, buckets: Buckets, goesOn: () => boolean): Promise<boolean> {
    return this.#builder.tellAgain(view, buckets, this.#options.pace, goesOn)
  }

  /** See ViewMessenger. */
  refuseBuiltUntil(node: number, micros: number): void {
    this.#messenger.refuseBuiltUntil(node, micros)
  }

  /** For simulations: see Outbox.check. */
  check(): number {
    return this.#outbox.check()
  }

  nodeUp(node: number): void {
    this.#outbox.nodeUp(node)
  }

  /** Writes the entries of all rows again, while the index is in use. `id`: of its hidden table. */
  async rebuildIndex(id: TableId): Promise<void> {
    await this.#indexBuilder.build(id)
  }

  stop(): void {
    this.#unsubscribe?.()
    this.#builder.stop()
    this.#indexBuilder.stop()
    this.#indexSweeper.stop()
    this.#outbox.stop()
  }
}

function createMessenger(options: ViewManagerOptions, answered: ViewMessengerOptions["answered"]): ViewMessenger {
  const { incarnation, router, store, metadata, clock, voided, waiting, log, reportBug } = options
  return new ViewMessenger({ incarnation, router, store, metadata, clock, voided, waiting, log, reportBug, answered })
}
