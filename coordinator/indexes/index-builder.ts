// Builds a secondary index on a table that already has data. An index entry maps an indexed value to a base row, and is
// stored in a hidden table, which CQL cannot name. Concurrent writes add their own entries, because the store knows the
// index before the scan begins.
//
// 1. Every node scans all of its local rows and writes their entries to the index's hidden table, through the commit
//    log.
// 2. Once the last entry is durable, the node records the finished build in the metadata log. Until then, queries scan
//    the base table instead of using the index.
//
// After a restart or a failure, a build resumes at the partition that it last saved (build-positions.ts).
import { type LocalStore, allDurable } from "../../data/local-store.ts"
import { MutationWriter } from "../../data/mutation.ts"
import type { IndexSchema, TableId, TableSchema } from "../../data/schema.ts"
import { collectFromTables } from "../../data/schema-changes.ts"
import { FULL_RANGE, MIN_TOKEN, equalTokens, fractionWalked, rangeFromToken } from "../../data/token.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import type { ReportBug } from "../../runtime/bugs.ts"
import type { Clock } from "../../runtime/clock.ts"
import { TurnBudget } from "../../runtime/turn-budget.ts"
import { BuildWatch } from "../cluster/build-watch.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import { RowCollector, type StoredRow, entriesOf } from "./row-entries.ts"
import { Run } from "../cluster/runs.ts"
import { WHOLE_RING } from "../../data/range-set.ts"
import { BuildPositions, type PositionOptions } from "./build-positions.ts"

const ROWS_PER_STEP = 250
/** SASI indexes split text into terms, so one row can produce hundreds of entries. */
const SASI_ROWS_PER_STEP = 10
/** The build yields to the event loop after writing this many entries. */
const ENTRIES_PER_TURN = 1000
const ROWS_PER_REPORT = 100_000
/** The pause between two steps, which lets client requests run. */
const PAUSE_MS = 1
const CHECKPOINT_MS = 5000

export interface IndexBuilderOptions extends PositionOptions {
  readonly store: () => LocalStore
  readonly clock: Clock
  readonly reportBug: ReportBug
}

/** The rows that a build covers. */
export interface BuildScope {
  readonly range: TokenRange
  isWanted(): boolean
  /** Called with the size of each mutation before it is applied. It may throw. */
  claim?(bytes: number): void
  /** Called when the entries of all rows before the token have been applied. */
  reached?(token: Token): Promise<void> | void
  /** Whether to log the end of the build. */
  readonly isLogged?: boolean
}

interface IndexedTable {
  readonly table: TableSchema
  readonly index: IndexSchema
}

export class IndexBuilder {
  readonly #options: IndexBuilderOptions
  readonly #watch: BuildWatch
  readonly #positions: BuildPositions
  /** The latest attempt of each unfinished build. */
  readonly attempts = new Map<TableId, Run>()
  /** The indexes that are built, but not yet recorded. A retry repeats only the proposal for them. */
  readonly #built = new Set<TableId>()

  constructor(options: IndexBuilderOptions) {
    this.#options = options
    this.#positions = new BuildPositions(options)
    this.#watch = new BuildWatch({
      ...options,
      doing: "Index build",
      builds: indexTablesOf,
      run: (id) => this.#run(id),
    })
  }

  start(): void {
    this.#watch.start()
  }

  stop(): void {
    this.#watch.stop()
  }

  async #run(id: TableId): Promise<void> {
    const { metadata, self } = this.#options
    if (this.#built.has(id) || (await this.#resume(id))) {
      this.#built.add(id)
      if (this.#find(id) !== null)
        await metadata.propose({ kind: "viewBuild", view: id, node: self, status: "SUCCESS" })
    }
    this.#built.delete(id)
    this.attempts.delete(id)
    this.#watch.forget(id)
  }

  async #resume(id: TableId): Promise<boolean> {
    const { clock, store } = this.#options
    const { from, save } = this.#positions.open(id)
    const run = new Run(clock, "index_build", null)
    run.resumedAt = fractionWalked(WHOLE_RING, 0, from)
    run.measure = () => run.resumedAt
    this.attempts.set(id, run)
    const rest = equalTokens(from, MIN_TOKEN) ? null : rangeFromToken(WHOLE_RING[0] as TokenRange, from)
    // The next process trusts only what this one has saved.
    if (rest !== null) await save(from)
    let savedMs = clock.monotonicMs()
    const reached = async (token: Token): Promise<void> => {
      run.measure = () => fractionWalked(WHOLE_RING, 0, token)
      if (clock.monotonicMs() - savedMs < CHECKPOINT_MS) return
      await allDurable(store())
      if (!this.#watch.isStopped) await save(token)
      savedMs = clock.monotonicMs()
    }
    try {
      return await this.build(id, { range: rest ?? FULL_RANGE, isWanted: () => true, reached, isLogged: true })
    } catch (error) {
      run.waitsFor = `another attempt after ${(error as Error).name}`
      throw error
    }
  }

  /** Rewrites the entries of all rows while the index stays in use. */
  async rebuild(id: TableId, run: Run): Promise<void> {
    const reached = (token: Token): void => void (run.measure = () => fractionWalked(WHOLE_RING, 0, token))
    await this.build(id, { range: FULL_RANGE, isWanted: () => !run.isCancelled, reached, isLogged: true })
  }

  #find(id: TableId): IndexedTable | null {
    const { schema } = this.#options.metadata.current()
    const table = schema.tableById(schema.tableById(id)?.descriptor.indexOf ?? 0)
    const index = table?.indexes.find((each) => each.table.id === id)
    return table === null || index === undefined ? null : { table, index }
  }

  /** Indexes the local rows. Resolves false if the index is dropped or the builder is stopped before it finishes. */
  async build(id: TableId, scope: BuildScope): Promise<boolean> {
    const { clock, log } = this.#options
    // Yield first, so that the store learns of the index and the CREATE INDEX request can proceed.
    await clock.sleep(PAUSE_MS)
    const begun = this.#find(id)
    if (begun === null) return false
    const store = this.#options.store()
    const sink = new RowCollector()
    const cursor = store.cursor(begun.table.id, scope.range, null)
    const rowsPerStep = begun.index.sasi === null ? ROWS_PER_STEP : SASI_ROWS_PER_STEP
    let loggedCount = 0
    let count = 0
    try {
      for (let isMore = true; isMore;) {
        if (this.#watch.isStopped || !scope.isWanted() || this.#find(id) === null) return false
        isMore = await cursor.next(rowsPerStep, sink)
        const rows = sink.take()
        count += rows.length
        await this.#write(store, begun, rows, scope)
        const last = rows.at(-1)
        if (isMore && last !== undefined) await scope.reached?.(last.token)
        if (count - loggedCount >= ROWS_PER_REPORT) {
          loggedCount = count
          log(`Index ${begun.table.keyspace}.${begun.index.name}: ${loggedCount} rows so far`)
        }
        if (isMore) await clock.sleep(PAUSE_MS)
      }
    } finally {
      cursor.close()
    }
    await allDurable(store)
    if (scope.isLogged === true) log(`Index ${begun.table.keyspace}.${begun.index.name} is built: ${count} rows`)
    return true
  }

  async #write(
    store: LocalStore,
    { table, index }: IndexedTable,
    rows: readonly StoredRow[],
    scope: BuildScope,
  ): Promise<void> {
    const budget = new TurnBudget(this.#options.clock, ENTRIES_PER_TURN)
    const writer = new MutationWriter()
    for (const stored of rows) {
      for (const entries of entriesOf(table, { index, position: store.lastPosition() }, stored)) {
        for (const { shardToken, shardKey, row } of entries) {
          writer.out.reset()
          writer.beginWithToken(shardKey, 0, shardKey.length, shardToken.high, shardToken.low)
          writer.beginUpdate(index.table.id)
          writer.row(row)
          writer.endUpdate()
          writer.end()
          scope.claim?.(writer.out.length)
          await store.apply(writer.out.view(), "stream", null)
          await budget.spend(1, row.clustering.length)
        }
      }
    }
  }
}

const indexesOf = collectFromTables(({ indexes }) => indexes)

/** The ids of the hidden tables of all indexes. */
function indexTablesOf(snapshot: Snapshot): TableId[] {
  return indexesOf(snapshot.schema).map(({ table }) => table.id)
}
