// Builds a secondary index on a table that already has data. An index entry maps an indexed value to a base row, and is
// stored in a hidden table, which CQL cannot name. Concurrent writes add their own entries, because the store knows the
// index before the scan begins.
//
// 1. Every node scans all of its local rows, sorts their entries, and adds them to the hidden table as SSTables
//    (docs/internals/builds.md).
// 2. The node records the finished build in the metadata log. Until then, queries scan the base table instead of using
//    the index.
//
// After a restart or a failure, a build resumes at the partition that it last saved (build-positions.ts).
import { type SortedBlocks, headOf } from "../../data/store/built-files.ts"
import { allDurable } from "../../data/store/local-store.ts"
import { WHOLE_RING } from "../../data/ring/range-set.ts"
import type { IndexSchema, TableId, TableSchema } from "../../data/schema/schema.ts"
import { collectFromTables } from "../../data/schema/schema-changes.ts"
import {
  FULL_RANGE,
  MAX_TOKEN,
  MIN_TOKEN,
  equalTokens,
  fractionWalked,
  rangeFromToken,
  unwrap,
} from "../../data/ring/token.ts"
import type { Token, TokenRange } from "../../data/ring/topology.ts"
import type { ReportBug } from "../../runtime/bugs.ts"
import { LACKS_ROOM, untilRoom } from "../builds/build-space.ts"
import { EntryScan, type EntryScanDeps, MAX_RUN_MS } from "../builds/entry-scan.ts"
import { BuildWatch } from "../cluster/build-watch.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import { Run } from "../cluster/runs.ts"
import { BuildPositions, type PositionOptions } from "./build-positions.ts"
import { IndexEntries } from "./index-entries.ts"

const PAUSE_MS = 1
const POLL_MS = 200

export interface IndexBuilderOptions extends PositionOptions, EntryScanDeps {
  readonly reportBug: ReportBug
}

/** The rows that a build covers. */
export interface BuildScope {
  readonly range: TokenRange
  isWanted(): boolean
  /** Called with the size of each file before it is written. It may throw. */
  claim?(bytes: number): void
  /** If given, a file that leaves too little room for writes waits. Called when the wait begins and ends. */
  waitsForRoom?(isWaiting: boolean): void
  /** Reports the progress of the scan. */
  reached?(token: Token): void
  /** Called when the entries of all rows before the token are durable. */
  installed?(token: Token): Promise<void>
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
    const { clock } = this.#options
    const { from, save } = this.#positions.open(id)
    const run = new Run(clock, "index_build", null)
    run.resumedAt = fractionWalked(WHOLE_RING, 0, from)
    run.measure = () => run.resumedAt
    this.attempts.set(id, run)
    const rest = equalTokens(from, MIN_TOKEN) ? null : rangeFromToken(WHOLE_RING[0] as TokenRange, from)
    // The next process trusts only what this one has saved.
    if (rest !== null) await save(from)
    const reached = (token: Token): void => void (run.measure = () => fractionWalked(WHOLE_RING, 0, token))
    const installed = (token: Token): Promise<void> => (this.#watch.isStopped ? Promise.resolve() : save(token))
    const waitsForRoom = (isWaiting: boolean): void => void (run.waitsFor = isWaiting ? `it ${LACKS_ROOM}` : null)
    try {
      const range = rest ?? FULL_RANGE
      return await this.build(id, { range, isWanted: () => true, waitsForRoom, reached, installed, isLogged: true })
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
    const { clock, store, log } = this.#options
    // Yield first, so that the store learns of the index and the CREATE INDEX request can proceed.
    await clock.sleep(PAUSE_MS)
    // Once false, it stays false, because a run may have been given up.
    let wasWanted = true
    const isWanted = (): boolean =>
      (wasWanted &&= !this.#watch.isStopped && scope.isWanted() && this.#find(id) !== null)
    if (!isWanted()) return false
    const { table, index } = this.#find(id) as IndexedTable
    const scan = new EntryScan(this.#options, table.id, id, unwrap(scope.range))
    let count = 0
    try {
      while (isWanted() && !scan.rows.isDone) {
        const { position } = scan.rows
        const { rows, missingBytes } = await this.#addRun(scan, id, { ...scope, isWanted })
        if (!isWanted()) return false
        if (missingBytes !== null) {
          // The run is read again afterwards, because its fence would keep the index from purging meanwhile.
          scan.rows.position = position
          log(`Index ${table.keyspace}.${index.name} waits: this node ${LACKS_ROOM}`)
          scope.waitsForRoom?.(true)
          await untilRoom(clock, store().builds, missingBytes, isWanted)
          scope.waitsForRoom?.(false)
          continue
        }
        count += rows
        // oxlint-disable-next-line typescript/no-unnecessary-condition -- It changes during an await.
        if (scan.rows.isDone) break
        await scope.installed?.(scan.rows.token)
        log(`Index ${table.keyspace}.${index.name}: ${count} rows so far`)
      }
    } finally {
      scan.close()
    }
    if (!scan.rows.isDone) return false
    if (scope.isLogged === true) log(`Index ${table.keyspace}.${index.name} is built: ${count} rows`)
    return true
  }

  /** Collects one run, and resolves with the number of its rows. */
  async #fill(scan: EntryScan, id: TableId, scope: BuildScope): Promise<number> {
    const { clock, store } = this.#options
    const endMs = clock.monotonicMs() + MAX_RUN_MS
    const sourceNow = (): IndexEntries | null => {
      const found = this.#find(id)
      return found && new IndexEntries(found.table, found.index, store().lastPosition())
    }
    for (let count = 0; ; await clock.nextSlice()) {
      count += await scan.step(sourceNow)
      if (scan.rows.isDone) return count
      scope.reached?.(scan.rows.token)
      if (scan.sorter.isFull || clock.monotonicMs() >= endMs || !scope.isWanted()) return count
    }
  }

  /** Collects and installs one run. `missingBytes` is the size of its file if there is no room for it. */
  async #addRun(
    scan: EntryScan,
    id: TableId,
    scope: BuildScope,
  ): Promise<{ rows: number; missingBytes: number | null }> {
    const { clock, store } = this.#options
    const file = store().builds.receive(id)
    try {
      const done = { rows: await this.#fill(scan, id, scope), missingBytes: null }
      // A power loss could undo a row that was read, and bring back a version that has no entry.
      await allDurable(store())
      if (scan.sorter.isEmpty || !scope.isWanted()) return done
      const sorted = (await scan.sorter.sort([MAX_TOKEN]))[0] as SortedBlocks
      while (scope.isWanted() && file.mustWait) await clock.sleep(POLL_MS)
      if (!scope.isWanted()) return done
      const head = headOf(sorted)
      if (scope.waitsForRoom !== undefined && !store().builds.hasRoom(head.bytes))
        return { rows: 0, missingBytes: head.bytes }
      scope.claim?.(head.bytes)
      await file.begin(head)
      await file.add(sorted.blocks)
      await file.install()
      return done
    } finally {
      file.close()
    }
  }
}

const indexesOf = collectFromTables(({ indexes }) => indexes)

/** The ids of the hidden tables of all indexes. */
function indexTablesOf(snapshot: Snapshot): TableId[] {
  return indexesOf(snapshot.schema).map(({ table }) => table.id)
}
