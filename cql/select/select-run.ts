// One page of one SELECT: a state machine between the coordinator, which reads, and the client's rows.
//
// 1. `start` works out what to read (keys or a token range, slices), or resumes it from the paging state.
// 2. `next` gives one command at a time; its limit is what the page still wants, bounded so that filters and aggregates
//    read in pieces.
// 3. The rows come as to any RowSink. Those that are live (of a view: visible) and pass the filters go to the page
//    (select-page.ts).
// 4. A command that brought fewer rows than its limit has exhausted its target; then comes the next key, or the end.
// 5. Of a view with groups, a command may ask for the figures of one group in the place of its rows (select-figures.ts).
//
// The position of the last row taken is kept on the way (copied, since rows are valid during a call only): it is where the
// next command, or the next page, goes on.
import { Buffer } from "../../runtime/pure.ts"
import { componentCount } from "../../data/comparator.ts"
import { FLAG, clusteringEnd, clusteringStart, itemFlags } from "../../data/row-format.ts"
import { type ClusteringSlice, type IndexSearch, NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import type { Deletion, RangeTombstone } from "../../data/row.ts"
import { FULL_RANGE, rangeContains, tokenOf } from "../../data/token.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import { EmptyKeyError, InvalidRequestError, ProtocolError } from "../errors.ts"
import type { Select } from "../plan.ts"
import type { BoundValues, QueryOptions } from "../request.ts"
import { topKWarnings } from "./select-ann.ts"
import { Pace } from "./pace.ts"
import { Page } from "./select-page.ts"
import { type PagingState, decodePagingState, encodePagingState } from "./paging-state.ts"
import type { SelectDefinition } from "./select-definition.ts"
import { FigureChoice } from "./select-figures.ts"
import { boundLimit } from "./select-limit.ts"
import { boundKeys, boundSlices, boundTokenRange } from "./select-targets.ts"
import type { FiguresSink, GroupFigures } from "./view-aggregates.ts"

/** As the limit of a paging state: everything has been read. */
const NOTHING_LEFT = 0

const NO_BYTES = Buffer.alloc(0)
const SHORT = 32

type Target = { readonly kind: "key"; readonly key: Buffer } | { readonly kind: "range"; readonly range: TokenRange }

export class SelectRun implements Select, FiguresSink {
  /** What a tombstone covers is not among the merged rows. */
  readonly ignoresRangeTombstones = true
  readonly #definition: SelectDefinition
  readonly #release: (run: SelectRun) => void
  readonly #page: Page
  /** Null: rows take no time worth counting. */
  readonly #pace: Pace | null
  /** Null: all rows are read. */
  #figures: FigureChoice | null = null
  #nowSeconds = 0
  #targets: Target[] = []
  #target = 0
  #slices: readonly ClusteringSlice[] | null = null
  #index: IndexSearch | undefined = undefined
  #warnings: readonly string[] = []
  #perPartitionLimit = NO_LIMIT
  /** Rows (groups) that LIMIT still allows after those on the page. */
  #limit = NO_LIMIT
  #pageSize = Infinity
  #command: ReadCommand | null = null
  /** Live rows of the current command, as a replica counts them. */
  #counted = 0
  #largestRowBytes = 0
  #resuming: PagingState | null = null

  // The partition at hand.
  #key: Buffer = NO_BYTES
  #partitionRows = 0
  #staticLive = false
  #insideResumed = false

  // The last row taken or refused.
  #hasPosition = false
  #positionKey: Buffer = NO_BYTES
  #clustering: Buffer = Buffer.allocUnsafe(64)
  /** -1: the partition is finished. */
  #clusteringSize = -1
  /** Rows (groups) of the position's partition on this page and before. */
  #taken = 0
  #stopped = false
  /** Stopped only for this command, whose rows were slow; the next one resumes at the position. */
  #isPaused = false
  /** Refused when reading begins, so that the warnings come with the error. */
  #isPagedAndSorted = false

  constructor(definition: SelectDefinition, release: (run: SelectRun) => void) {
    this.#definition = definition
    this.#release = release
    this.#page = new Page(definition)
    this.#pace = definition.slowRows === null ? null : new Pace(definition.slowRows)
  }

  /** What an idle run keeps from being freed: its last answer, and the largest row that it read. */
  get keptBytes(): number {
    return this.#page.keptBytes + this.#largestRowBytes
  }

  start(values: BoundValues, options: QueryOptions, nowSeconds: number): void {
    const definition = this.#definition
    this.#nowSeconds = nowSeconds
    this.#command = null
    this.#stopped = false
    this.#isPaused = false
    this.#hasPosition = false
    this.#pace?.start()
    this.#resuming = options.pagingState === null ? null : decodePagingState(definition.table.id, options.pagingState)
    this.#limit = boundLimit(definition.limit, "limit", values)
    this.#perPartitionLimit = boundLimit(definition.perPartitionLimit, "per partition limit", values)
    if (this.#resuming !== null) this.#limit = Math.min(this.#limit, this.#resuming.limit)
    // Values are bound in Cassandra's order, which decides the mistake that is named: of the selection, of filters, of keys.
    const isOneGroup = definition.selection.aggregates.length > 0 && definition.grouping === null
    const isOnePage = isOneGroup || definition.ann !== null || definition.across !== null
    const paged = options.pageSize > 0 && !isOnePage && !(definition.distinct && definition.grouping !== null)
    this.#pageSize = paged ? options.pageSize : Infinity
    this.#page.start(values, nowSeconds, Math.min(this.#pageSize, this.#limit), this.#perPartitionLimit)
    this.#warnings =
      definition.ann === null
        ? definition.warnings
        : [...definition.warnings, ...topKWarnings(this.#limit, options.pageSize)]
    try {
      this.#targets = this.#bindTargets(values)
    } catch (error) {
      if (!(error instanceof EmptyKeyError && this.#readsNothing(values))) throw error
      this.#targets = []
    }
    this.#slices = this.#bindSlices(values)
    if (this.#slices?.length === 0) this.#targets = []
    this.#figures =
      definition.figureIndexes === null
        ? null
        : new FigureChoice(definition.table, this.#slices, definition.sizes.groupFirstRows, definition.reversed)
    this.#index = definition.where.index?.bind(values)
    this.#target = 0
    if (this.#resuming?.limit === NOTHING_LEFT) this.#targets = []
    else if (this.#resuming !== null) this.#resume(this.#resuming)
    // Also with a LIMIT below the page: rows are sorted before they are cut off.
    this.#isPagedAndSorted =
      definition.sortColumns > 0 &&
      options.pageSize > 0 &&
      (this.#targets.length > 0 || isOneGroup || definition.grouping !== null)
  }

  #bindTargets(values: BoundValues): Target[] {
    const { table, where, equalKey } = this.#definition
    if (equalKey !== null) return [{ kind: "key", key: equalKey.key(values) }]
    const range = where.token === null ? FULL_RANGE : boundTokenRange(where.token, values)
    if (range === null) return []
    if (where.keys === null) return [{ kind: "range", range }]
    return boundKeys(where.keys, where.token === null ? null : range, values, table.keyForms.partition).map((key) => ({
      kind: "key",
      key,
    }))
  }

  /** Cassandra refuses an empty key only if it would read it. It does so for static columns beside an empty list of whole clusterings. */
  #readsNothing(values: BoundValues): boolean {
    const { table, where, selection } = this.#definition
    const namesRows =
      where.clustering.flatMap(({ kind, columns }) => (kind === "slice" ? [] : columns)).length ===
      table.clustering.length
    // Without a regular column in the selection it fetches all columns.
    const fetched = selection.fetched.some(({ kind }) => kind === "regular") ? selection.fetched : table.columns
    return this.#bindSlices(values)?.length === 0 && !(namesRows && fetched.some(({ kind }) => kind === "static"))
  }

  #bindSlices(values: BoundValues): readonly ClusteringSlice[] | null {
    const { table, where, equalClustering } = this.#definition
    if (equalClustering === null) return boundSlices(table, where.clustering, values)
    const clustering = equalClustering.clustering(values)
    return [{ start: clustering, startInclusive: true, end: clustering, endInclusive: true }]
  }

  /** Goes to the position. */
  #resume(state: PagingState): void {
    this.#key = state.key
    this.#moveTo(state.clustering ?? NO_BYTES, 0, state.clustering === null ? -1 : state.clustering.length)
    this.#taken = state.taken
    if (this.#definition.where.keys === null) {
      const [target] = this.#targets
      const { high, low } = tokenOf(state.key)
      // Of a page of other tokens: the statement is the same, its values are not.
      if (target?.kind === "range" && !rangeContains(target.range, high, low))
        throw new ProtocolError("Invalid value for the paging state")
      return
    }
    const index = this.#targets.findIndex((target) => target.kind === "key" && target.key.equals(state.key))
    if (index < 0) throw new ProtocolError("Invalid value for the paging state")
    this.#target = state.clustering === null ? index + 1 : index
    if (state.clustering === null) this.#hasPosition = false
  }

  next(): ReadCommand | null {
    if (this.#isPagedAndSorted) {
      throw new InvalidRequestError(
        "Cannot page queries with both ORDER BY and a IN restriction on the partition key; you must either remove the ORDER BY or the IN and sort client side, or disable paging for this query",
      )
    }
    if (this.#command !== null) this.#finishCommand(this.#command)
    const target = this.#stopped || this.#page.full ? undefined : this.#targets[this.#target]
    if (target === undefined) {
      this.#command = null
      return null
    }
    const {
      table,
      reversed,
      sizes: { selectCommandRows: maxRows },
    } = this.#definition
    const after = this.#hasPosition
      ? { token: tokenOf(this.#positionKey), key: this.#positionKey, clustering: this.#positionClustering() }
      : null
    const group = this.#figures?.next(target.kind === "key" ? target.key : null, after) ?? null
    if (group !== null) {
      this.#command = (this.#figures as FigureChoice).command(group, this.#nowSeconds)
      return this.#command
    }
    this.#counted = 0
    this.#command = {
      table,
      reversed,
      after,
      nowSeconds: this.#nowSeconds,
      target:
        target.kind === "key"
          ? { kind: "partition", token: tokenOf(target.key), key: target.key }
          : { kind: "range", range: target.range },
      slices: this.#slices,
      limit: Math.min(this.#page.wanted, maxRows, this.#pace?.rows ?? NO_LIMIT, this.#figures?.rows ?? NO_LIMIT),
      perPartitionLimit: this.#definition.distinct ? 1 : this.#page.takesEveryRow ? this.#perPartitionLimit : NO_LIMIT,
      index: this.#index,
      // Of a part of the table others may be the nearest.
      nearest:
        target.kind === "range" && this.#definition.where.token === null && this.#slices === null && after === null
          ? this.#page.nearest
          : undefined,
    }
    return this.#command
  }

  /** Decides whether the target has more to give. */
  #finishCommand(command: ReadCommand): void {
    this.#pace?.next()
    const wasPaused = this.#isPaused
    if (wasPaused) this.#stopped = this.#isPaused = false
    if (this.#stopped || command.figures !== undefined || this.#figures?.isSeekingFirstRow === true) return
    const partitionFinished = command.target.kind === "partition" && this.#clusteringSize < 0
    const isCutShort = wasPaused || this.#counted >= command.limit
    if (isCutShort && this.#hasPosition && !partitionFinished) this.#figures?.rowsRanOut()
    else this.#nextTarget()
  }

  #nextTarget(): void {
    this.#target++
    this.#hasPosition = false
  }

  figures(figures: GroupFigures | null): void {
    if (figures === null) {
      this.#figures = null
      return
    }
    const choice = this.#figures as FigureChoice
    const { token, key, prefix } = choice.answered(figures)
    // A group that has lost its rows since the first of them were read is taken off the page.
    if (figures.rows > 0 || this.#hasPosition) {
      this.partition(token, key, null)
      this.#stopped = !this.#page.row(choice.groupRow(), 0, figures)
      if (this.#stopped) return
      this.#moveTo(prefix, 0, prefix.length === 0 ? -1 : prefix.length)
    }
    if (choice.isOneGroup && this.#targets[this.#target]?.kind === "key") this.#nextTarget()
  }

  partition(_token: Token, key: Uint8Array, _deletion: Deletion | null): void {
    if (this.#stopped) return
    const target = this.#targets[this.#target]
    this.#key = target?.kind === "key" ? target.key : Buffer.from(key)
    this.#partitionRows = 0
    this.#staticLive = false
    // The position is of the partition before until a row of this one is taken.
    this.#insideResumed = this.#hasPosition && this.#clusteringSize >= 0 && this.#positionKey.equals(this.#key)
    this.#page.partition(this.#key, this.#insideResumed ? this.#taken : 0)
  }

  rangeTombstone(_tombstone: RangeTombstone): void {
    // What a tombstone covers is not among the merged rows.
  }

  row(source: Uint8Array, from: number, to: number, live: boolean): boolean {
    if (this.#stopped) return false
    this.#pace?.row()
    if (to - from > this.#largestRowBytes) this.#largestRowBytes = to - from
    const bytes = Buffer.isBuffer(source) ? source : Buffer.from(source.buffer, source.byteOffset, source.byteLength)
    if ((itemFlags(bytes, from) & FLAG.static) !== 0) {
      this.#staticLive = live
      if (live) this.#counted++
      this.#page.staticRow(bytes, from, to)
      return true
    }
    if (!live) return true
    if (this.#figures?.isSeekingFirstRow === true) {
      this.#figures.foundFirstRow(bytes, from)
      return true
    }
    this.#counted++
    this.#partitionRows++
    if (!this.#page.row(bytes, from)) {
      this.#stopped = true
      return false
    }
    const finishes =
      this.#page.partitionIsFull || this.#definition.distinct || this.#definition.table.clustering.length === 0
    if (finishes) this.#moveTo(NO_BYTES, 0, -1)
    else this.#moveTo(bytes, clusteringStart(from), clusteringEnd(bytes, from))
    this.#stopIfDue()
    return !this.#stopped
  }

  partitionEnd(): void {
    if (this.#stopped || !this.#staticLive || this.#partitionRows > 0) return
    // The command before ended at the partition's last row. The position stays there, as if that command had found the
    // end.
    if (this.#insideResumed && this.#command?.target.kind === "partition") {
      this.#counted = 0
      return
    }
    if (!this.#insideResumed && this.#definition.showsStaticOnly && !this.#page.staticOnly()) {
      this.#stopped = true
      return
    }
    this.#moveTo(NO_BYTES, 0, -1)
    this.#stopIfDue()
  }

  /** After a row has been taken. */
  #stopIfDue(): void {
    if (this.#page.full) this.#stopped = true
    else if (this.#pace?.isOverdue === true) this.#stopped = this.#isPaused = true
  }

  result(): ReturnType<Select["result"]> {
    const page = this.#page
    const count = page.finish(!this.#stopped)
    const pagingState = this.#stopped
      ? this.#state(count)
      : count >= this.#pageSize
        ? this.#stateOfNothing(count)
        : null
    const rows = page.rows()
    this.#release(this)
    return { metadata: this.#definition.metadata, count, rows, pagingState, warnings: this.#warnings }
  }

  #state(count: number): Buffer | null {
    const left = this.#limit === NO_LIMIT ? NO_LIMIT : this.#limit - count
    if (left <= 0) return null
    // The first row of a key was refused, for it begins a group: the next page begins behind the key before it.
    if (!this.#hasPosition)
      return encodePagingState(this.#definition.table.id, {
        limit: left,
        key: this.#positionKey,
        taken: 0,
        clustering: null,
      })
    if (this.#isDone()) return null
    const inside = this.#clusteringSize >= 0 && this.#taken < this.#perPartitionLimit
    return encodePagingState(this.#definition.table.id, {
      limit: left,
      key: this.#positionKey,
      taken: inside ? this.#taken : 0,
      clustering: inside ? this.#positionClustering() : null,
    })
  }

  /**
   * The last group is complete only when all has been read. When it fills the page Cassandra sends an empty one behind it,
   * unless nothing could have followed; so that page has nothing to read.
   */
  #stateOfNothing(count: number): Buffer | null {
    const { table, where } = this.#definition
    if (count >= this.#limit) return null
    if (where.keys !== null) {
      const last = this.#targets.at(-1)
      const isOfLast = last?.kind === "key" && last.key.equals(this.#positionKey)
      if (
        table.clustering.length === 0 ||
        (isOfLast && (this.#clusteringSize < 0 || this.#taken >= this.#perPartitionLimit))
      )
        return null
    }
    return encodePagingState(table.id, { limit: NOTHING_LEFT, key: this.#positionKey, taken: 0, clustering: null })
  }

  /** Nothing can follow: the last key, of which one row was asked for, or all that it may give has come. */
  #isDone(): boolean {
    if (this.#definition.where.keys === null || this.#target < this.#targets.length - 1) return false
    if (this.#clusteringSize < 0 || this.#taken >= this.#perPartitionLimit) return true
    if (this.#definition.table.clustering.length === 0) return true
    const slice = this.#slices?.length === 1 ? this.#slices[0] : undefined
    return (
      slice !== undefined &&
      slice.startInclusive &&
      slice.endInclusive &&
      Buffer.compare(slice.start, slice.end) === 0 &&
      componentCount(slice.start, 0, slice.start.length) === this.#definition.table.clustering.length
    )
  }

  /** `bytes[from, to)`: the clustering of the row just taken; `to` -1: its partition is finished. */
  #moveTo(bytes: Buffer, from: number, to: number): void {
    this.#positionKey = this.#key
    this.#hasPosition = true
    this.#taken = this.#page.takenOfPartition
    this.#clusteringSize = to < 0 ? -1 : to - from
    if (to < 0) return
    if (this.#clustering.length < to - from) this.#clustering = Buffer.allocUnsafe(2 * (to - from))
    // A loop beats copy() for a few bytes, and this is done for every row.
    const target = this.#clustering
    if (to - from > SHORT) bytes.copy(target, 0, from, to)
    else for (let index = from; index < to; index++) target[index - from] = bytes[index] as number
  }

  /** A copy; null: the partition is finished. */
  #positionClustering(): Buffer | null {
    return this.#clusteringSize < 0 ? null : Buffer.from(this.#clustering.subarray(0, this.#clusteringSize))
  }
}
