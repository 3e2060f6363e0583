// Records when the inputs of a filled table expire (docs/internals/fills.md). Each replica looks at the rows that it stores
// of the users' tables behind the view, and adds the expiries that the table's record lacks. The stage's own inputs cannot
// tell, because the result of an earlier stage has no TTLs.
//
// Writes are examined as they arrive. Rows that arrive without a write, or that this watch has not seen arrive, are read.
//
// INVARIANT: once `hasEnded(number)` holds, the record has the expiries of all rows that this replica had at that mark.
import type { Extent } from "../../../cql/select/stage-select.ts"
import { WHOLE_RING, unionOf } from "../../../data/ring/range-set.ts"
import { clusteringEnd, clusteringStart } from "../../../data/rows/row-format.ts"
import type { TableId, TableSchema } from "../../../data/schema/schema.ts"
import type { PartitionWrite } from "../../../data/store/table-changes.ts"
import { pushAll } from "../../../data/support/arrays.ts"
import { hasExpiries } from "../../../data/views/bucket-lifetimes.ts"
import type { FillingView } from "../../../data/views/fills.ts"
import { rootsOf } from "../../../data/views/stages.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { ScheduledTask } from "../../../runtime/scheduled-task.ts"
import { TurnBudget } from "../../../runtime/turn-budget.ts"
import { proposeDerived } from "../../cluster/propose-derived.ts"
import { ALL_BUCKETS, type Buckets, bucketOf, bucketsTouching, partsWithin } from "../../cluster/ring-buckets.ts"
import type { FillStage, SavedWatch, SourceWatch } from "../stages/fill-hooks.ts"
import { ENTRY_BYTES } from "../stages/group-id.ts"
import type { StageDeps } from "../stages/stage-deps.ts"
import { extentOfRange } from "../stages/stage-scan.ts"
import { FoundExpiries, usualAgeSeconds } from "./found-expiries.ts"
import { withExpiries } from "./next-records.ts"
import { readSourcePage } from "./source-page.ts"

const COLLECT_MS = 20
/** Readings for many different buckets share an entry of the metadata log. */
const PROPOSAL_INTERVAL_MS = 500
const ROWS_PER_TURN = 1000

type Read = readonly [table: TableId, extent: Extent]

export class ExpiryWatch implements SourceWatch {
  readonly #deps: StageDeps
  readonly #view: FillingView
  readonly #table: TableId
  readonly #stage: FillStage
  readonly #found: FoundExpiries
  readonly #task: ScheduledTask
  readonly #sources: readonly TableSchema[]
  readonly #listeners: (() => void)[] = []
  /** The `usualAgeSeconds` under which rows have been examined, or null before the start. */
  #usualSeconds: number | null = null
  /** What the next run reads: ring buckets of all sources, and single rows. */
  #unread: Buckets = 0n
  #rows: Read[] = []
  #rowBytes = 0
  /** What the current run has yet to read. */
  readonly #reads: Read[] = []
  /** The number of the oldest work of the next run, and of the current one. */
  #nextNumber = Infinity
  #currentNumber = Infinity
  #nextProposalMs = 0

  constructor(deps: StageDeps, view: FillingView, table: TableId, stage: FillStage) {
    const { schema } = deps.metadata.current()
    this.#deps = deps
    this.#view = view
    this.#table = table
    this.#stage = stage
    this.#sources = rootsOf(view, schema)
    this.#found = new FoundExpiries(view, schema)
    const policy = { reportBug: deps.reportBug, doing: "recording the expiries of a filled table's sources" }
    this.#task = new ScheduledTask(deps.clock, () => this.#run(), policy)
  }

  get saved(): SavedWatch | undefined {
    if (this.#usualSeconds === null) return undefined
    const unread = [...this.#rows, ...this.#reads].reduce(
      (all, [, { target }]) =>
        all | (target.kind === "partition" ? bucketOf(target.token.high) : bucketsTouching(target.range)),
      this.#unread,
    )
    return { usualSeconds: String(this.#usualSeconds), unread: unread.toString(16), found: this.#found.all() }
  }

  /** Begins once the record has expiries, and reads all rows again if the default TTLs have changed. */
  tick(saved?: SavedWatch): void {
    const { schema, fills } = this.#deps.metadata.current()
    if (fills[this.#table]?.expiries === undefined) return
    const usualSeconds = usualAgeSeconds(this.#view, schema)
    if (usualSeconds === this.#usualSeconds) return
    if (this.#usualSeconds === null) for (const source of this.#sources) this.#listen(source)
    this.#usualSeconds = usualSeconds
    if (saved !== undefined) this.#found.add(saved.found)
    this.#queue(saved?.usualSeconds === String(usualSeconds) ? BigInt(`0x${saved.unread}`) : ALL_BUCKETS)
  }

  hasEnded(number: number): boolean {
    return Math.min(this.#currentNumber, this.#nextNumber) > number
  }

  /** Ends all work, but continues to examine writes. */
  halt(): void {
    this.#task.stop()
  }

  stop(): void {
    this.halt()
    for (const remove of this.#listeners) remove()
  }

  #listen(source: TableSchema): void {
    const { column } = this.#view.view.fills.bucket
    // With the time in a regular column, the bucket of a cell depends on other writes.
    const needsRow = source.id === this.#found.readings && source.columnById[column]?.kind === "regular"
    const visit = (write: PartitionWrite, bytes: Buffer, at: number): void => {
      if (needsRow) this.#queueRow(source, write, bytes.subarray(clusteringStart(at), clusteringEnd(bytes, at)))
      else if (this.#found.note(source, write, bytes, at, this.#usualSeconds as number)) this.#queue()
    }
    const remove = this.#deps.store.listen(source.id, {
      written: (write) => write.visitRows(visit),
      anythingChanged: (within = WHOLE_RING, isAffected = () => true) => {
        for (const range of unionOf(within).filter(isAffected)) this.#queue(bucketsTouching(range))
      },
    })
    this.#listeners.push(remove)
  }

  #queueRow({ id }: TableSchema, write: PartitionWrite, clustering: Buffer): void {
    if (this.#rowBytes > this.#deps.sizes.stageMarkBytes) return this.#queue(bucketOf(write.tokenHigh))
    const [key, prefix] = [Buffer.from(write.key()), Buffer.from(clustering)]
    const target = { kind: "partition", token: { high: write.tokenHigh, low: write.tokenLow }, key } as const
    const slices = [{ start: prefix, startInclusive: true, end: prefix, endInclusive: true }]
    this.#rows.push([id, { target, slices, after: null }])
    this.#rowBytes += ENTRY_BYTES + key.length + prefix.length
    this.#queue()
  }

  #queue(unread: Buckets = 0n): void {
    if (unread !== 0n) this.#unread |= unread
    if (this.#nextNumber < Infinity) return
    this.#nextNumber = ++this.#stage.marks.lastNumber
    this.#schedule()
  }

  #schedule(): void {
    this.#task.runAt(Math.max(this.#nextProposalMs, this.#deps.clock.monotonicMs() + COLLECT_MS))
  }

  async #run(): Promise<void> {
    const { clock, metadata } = this.#deps
    // A run that has failed is finished first, so that its reads do not pile up.
    if (this.#reads.length === 0) this.#takeQueued()
    const budget = new TurnBudget(clock, ROWS_PER_TURN)
    while (this.#reads.length > 0 && !this.#task.isStopped) {
      if (clock.monotonicMs() >= this.#nextProposalMs) await this.#record()
      const [id, extent] = this.#reads.at(-1) as Read
      const source = metadata.current().schema.tableById(id)
      if (source === null) return
      const { rows, rest } = await readSourcePage(this.#deps, source, extent, (partition, bytes, at) =>
        this.#found.note(source, partition, bytes, at, this.#usualSeconds as number),
      )
      this.#reads.pop()
      for (const each of rest) this.#reads.push([id, each])
      // Rows that waited for the end of a long scan would overflow their queue, and cause another scan.
      if (extent.target.kind === "range") this.#takeRows()
      await budget.spend(1 + rows, 0)
    }
    await this.#record()
    if (this.#task.isStopped) return
    this.#currentNumber = Infinity
    this.#stage.progressed()
    if (this.#nextNumber < Infinity) this.#schedule()
  }

  #takeQueued(): void {
    const ranges = this.#unread === 0n ? [] : WHOLE_RING.flatMap((each) => partsWithin(each, this.#unread))
    for (const { id } of this.#sources) for (const range of ranges) this.#reads.push([id, extentOfRange(range)])
    this.#takeRows()
    this.#currentNumber = Math.min(this.#currentNumber, this.#nextNumber)
    this.#nextNumber = Infinity
    this.#unread = 0n
  }

  #takeRows(): void {
    pushAll(this.#reads, this.#rows)
    this.#rows = []
    this.#rowBytes = 0
  }

  /** Rejects without a leader of the metadata log. */
  async #record(): Promise<void> {
    const [found, table] = [this.#found.all(), this.#table]
    if (!hasExpiries(found)) return
    const epoch = await proposeDerived(this.#deps, ({ fills }) => {
      if (fills[table] === undefined || this.#task.isStopped) return null
      const { epoch: expected, ...before } = fills[table]
      const record = withExpiries(before, found)
      return record === before ? null : { kind: "fill", table, expected, record }
    })
    if (epoch !== null) this.#nextProposalMs = this.#deps.clock.monotonicMs() + PROPOSAL_INTERVAL_MS
    if (!this.#task.isStopped) this.#found.forget(found)
  }
}
