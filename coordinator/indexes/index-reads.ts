// Coordinates a read that uses a secondary index, with correct results at every consistency level. An index is a hidden
// table (CQL cannot name it) of entries, each of which maps an indexed value, or term, to a base row.
//
// 1. The coordinator reads the index's hidden table on as many replicas as the level requires (entry-search.ts). It
//    takes the union of their entries, so it finds a match even if only one replica has it.
// 2. It reads the rows that the entries point to by primary key, like any other rows: at the same level, merged and
//    with read repair. The caller applies the WHERE clause to the merged rows, which drops those found through stale
//    entries. Nothing is filtered before the merge, so Cassandra's replica filtering protection is not needed.
// 3. A page uses only one index (sparsest-search.ts), and the other restrictions are applied as filters. A row may satisfy
//    two restrictions only after two replicas' versions are merged, so intersecting indexes on a replica could miss it.
//
// Rows are returned in token order and then in clustering order (candidates.ts, row-lookups.ts). The coordinator scans
// a subrange of the base table instead if a replica has not built the index yet, or if there are too many entries to
// sort.
//
// If this node alone can answer, its store first tries to find, fetch and filter the rows in one pass (`searchDirect`).
import { type Consistency, ReadFailureError } from "../../cql/errors.ts"
import { requestErrorOf } from "../../cql/unexpected.ts"
import type { DirectSearch } from "../../data/store/direct-read.ts"
import {
  type EntryPosition,
  comparePositions,
  encodeToken,
  shardEnd,
  shardKey,
  shardOf,
  shardRange,
  shardStart,
  shardToken,
  termPrefix,
} from "../../data/indexes/index-table.ts"
import type { RowSink } from "../../data/store/local-store.ts"
import type { IndexSearch, ReadCommand } from "../../data/store/read-command.ts"
import { encodeClustering } from "../../data/rows/row-format.ts"
import { FULL_RANGE, MIN_TOKEN, rangeContains, tokenBefore, unwrap } from "../../data/ring/token.ts"
import type { Placement, Token, TokenRange } from "../../data/ring/topology.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import { Buffer } from "../../runtime/pure.ts"
import { INDEX_TURN_MS, TurnBudget } from "../../runtime/turn-budget.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { isSoundHere } from "../reads/incomplete-reads.ts"
import { overloadedByReads } from "../reads/read-admission.ts"
import type { Completion } from "../requests/coordinator.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { FAILURE } from "../requests/failure.ts"
import { LOCAL_PLACEMENT, type PlacedRange } from "../cluster/placement.ts"
import { type RingPiece, ringPieces } from "../cluster/ring-pieces.ts"
import { Candidate, Candidates } from "./candidates.ts"
import {
  EntriesMovedError,
  EntrySearch,
  type EntrySearchDeps,
  type Round,
  type SearchContext,
  termQuery,
} from "./entry-search.ts"
import { LookupReader, type PlainRead } from "./lookup-reader.ts"
import { RowLookups, prefixSlice } from "./row-lookups.ts"
import { type Sparsest, sparsestSearch } from "./sparsest-search.ts"

/** The number of subranges of the ring that are searched concurrently. */
const PIECES_AHEAD = 8
/** Bounds on the entries requested in the first round of a single-term search. Within them, the row limit is used. */
const MIN_FIRST_ENTRIES = 32
const MAX_FIRST_ENTRIES = 1000
const ANY_ROW = Buffer.alloc(0)

interface PartitionKey {
  readonly token: Token
  readonly key: Uint8Array
}

/** An entry search whose first round has already been requested. */
interface BegunSearch {
  readonly first: Promise<Round>
  readonly entries: EntrySearch
}

/** The state of one index read. */
interface IndexRead extends SearchContext {
  readonly rows: RowLookups
  readonly budget: TurnBudget
  readonly completion: Completion
}

export class IndexReads {
  readonly #deps: CoordinatorDeps
  readonly #view: ClusterView
  readonly #parts: EntrySearchDeps
  readonly #read: PlainRead
  /** The result of `simplified` for the ring that each placement belongs to. */
  readonly #rings = new WeakMap<Placement, readonly PlacedRange[]>()

  constructor(parts: EntrySearchDeps, read: PlainRead) {
    this.#parts = parts
    this.#deps = parts.deps
    this.#view = parts.view
    this.#read = read
  }

  /** Has the same contract as `Coordinator.read`. REQUIRES: `command.index` is set. */
  read(command: ReadCommand, consistency: Consistency, sink: RowSink, completion: Completion): void {
    const { trace } = this.#deps.router.tracing
    trace?.event(
      `Executing read on ${command.table.keyspace}.${command.table.name} using index ${command.index?.index.name ?? ""}`,
    )
    const { clock, sizes } = this.#deps
    const reader = new LookupReader(this.#parts, this.#read, consistency, trace)
    const budget = new TurnBudget(clock, sizes.rowsPerChunk, INDEX_TURN_MS)
    const rows = new RowLookups(command, sink, reader, sizes, budget)
    const read: IndexRead = {
      command,
      search: command.index as IndexSearch,
      consistency,
      rows,
      budget,
      trace,
      completion,
    }
    this.#run(read)
      .then(() => rows.out.close())
      .then(
        () => completion.done(null),
        (error: unknown) => {
          const failure = { address: this.#view.addressOf(this.#view.self), code: FAILURE.unknown }
          completion.done(requestErrorOf(error) ?? new ReadFailureError(consistency, 0, 1, [failure], false))
        },
      )
  }

  /** Has the contract of `ReadPath.readDirect`. It needs a complete index of the whole ring on this node. */
  searchDirect(request: DirectSearch): boolean {
    const { self } = this.#view
    const { table, search } = request
    if (this.#view.snapshot().viewBuilds.get(search.index.table.id)?.get(self) !== "SUCCESS") return false
    if (!isSoundHere(this.#deps, table) || !isSoundHere(this.#deps, search.index.table)) return false
    const ring = this.#ring(table.keyspace)
    if (ring.length === 0 || !ring.every(({ placement }) => placement.read.includes(self))) return false
    try {
      return this.#deps.store.searchDirect(request)
    } catch (error) {
      if (kindOfError(error) !== "expected") throw error
      // A file is damaged. The general path now asks the other replicas too.
      return false
    }
  }

  /** Estimates how many rows a read of the whole table would look up. It is infinite if no index can be used. */
  async estimateRows(command: ReadCommand, consistency: Consistency): Promise<number> {
    const { index: search } = command
    const [piece] = search === undefined ? [] : this.#pieces(command, FULL_RANGE)
    if (search === undefined || piece === undefined) return Infinity
    const { trace } = this.#deps.router.tracing
    return (await this.#sparsest({ command, search, consistency, trace }, piece)).entries
  }

  async #run(preferred: IndexRead): Promise<void> {
    const { command } = preferred
    const { target, table } = command
    const snapshot = this.#view.snapshot()
    if (target.kind === "partition") {
      await this.#runPartition(
        preferred,
        target,
        snapshot.placement(table.keyspace, target.token.high, target.token.low),
      )
      return
    }
    const pieces = this.#pieces(command, target.range)
    const [first] = pieces
    const hasChoice = preferred.search.others !== undefined && first !== undefined
    const read = hasChoice ? await this.#withSparsestIndex(preferred, first) : preferred
    const begun: (BegunSearch | null)[] = []
    for (const [index, piece] of pieces.entries()) {
      if (read.rows.isDone) return
      while (begun.length < Math.min(pieces.length, index + PIECES_AHEAD))
        begun.push(this.#begin(read, pieces[begun.length] as RingPiece))
      const isSearched =
        this.#isBuilt(read, piece.placement) &&
        (await this.#search(read, piece, begun[index] ?? this.#begin(read, piece)))
      if (!isSearched) await read.rows.scan(piece.range, 0)
    }
  }

  async #withSparsestIndex(read: IndexRead, piece: RingPiece): Promise<IndexRead> {
    const { search } = await this.#sparsest(read, piece)
    if (search !== read.search) read.trace?.event(`Using index ${search.index.name} instead, which has fewer matches`)
    return { ...read, search }
  }

  async #sparsest(context: SearchContext, piece: RingPiece): Promise<Sparsest> {
    const built = [context.search, ...(context.search.others ?? [])].filter((search) =>
      this.#isBuilt({ search }, piece.placement),
    )
    if (built.length === 0) return { search: context.search, entries: Infinity }
    return sparsestSearch(this.#parts, context, built, { ...piece, range: partToRead(context.command, piece.range) })
  }

  /**
   * Reads one subrange through the index. Returns false if its ownership changed before any row was forwarded, in which
   * case the caller scans it instead.
   */
  async #search(read: IndexRead, piece: RingPiece, begun: BegunSearch | null): Promise<boolean> {
    const { passed } = read.rows.out
    try {
      await this.#runPiece(read, piece, begun)
      return true
    } catch (error) {
      if (!(error instanceof EntriesMovedError)) throw error
      if (read.rows.out.passed > passed) throw error.clientError
      return false
    }
  }

  /**
   * Starts the entry search for a subrange ahead of time. Returns null if the search is not for a single term, or if
   * the index is not built.
   */
  #begin(read: IndexRead, { range, placement }: RingPiece): BegunSearch | null {
    const { command, search } = read
    if (search.term === null || !this.#isBuilt(read, placement)) return null
    const query = termQuery(search, search.term, partToRead(command, range), this.#firstBatch(read))
    const entries = new EntrySearch(this.#parts, read, placement, query)
    const first = entries.round()
    // The read may finish without awaiting this search, so its failure must not be an unhandled rejection.
    first.catch(() => undefined)
    return { first, entries }
  }

  #firstBatch({ command }: IndexRead): number {
    return Math.min(Math.max(command.limit, MIN_FIRST_ENTRIES), MAX_FIRST_ENTRIES, this.#deps.sizes.indexCommandEntries)
  }

  #pieces(command: ReadCommand, range: TokenRange): readonly RingPiece[] {
    const snapshot = this.#view.snapshot()
    const { keyspace } = command.table
    const placement = snapshot.placement(keyspace, 0, 0)
    if (placement === LOCAL_PLACEMENT) return unwrap(range).map((part) => ({ range: part, placement }))
    return ringPieces(command, this.#ring(keyspace), (node) => this.#view.isAlive(node))
  }

  #ring(keyspace: string): readonly PlacedRange[] {
    const snapshot = this.#view.snapshot()
    const placement = snapshot.placement(keyspace, 0, 0)
    let ring = this.#rings.get(placement)
    if (ring === undefined) this.#rings.set(placement, (ring = simplified(snapshot.ranges(keyspace))))
    return ring
  }

  /** Whether every live replica of the range has finished building the index. */
  #isBuilt({ search }: Pick<IndexRead, "search">, placement: Placement): boolean {
    const built = this.#view.snapshot().viewBuilds.get(search.index.table.id)
    const nodes =
      placement === LOCAL_PLACEMENT ? [this.#view.self] : placement.read.filter((node) => this.#view.isAlive(node))
    return nodes.every((node) => built?.get(node) === "SUCCESS")
  }

  async #runPartition(read: IndexRead, { token, key }: PartitionKey, placement: Placement): Promise<void> {
    const {
      command,
      search: { term },
    } = read
    const candidate = new Candidate(command, this.#deps.sizes, token, Buffer.from(key))
    if (term === null || command.table.clustering.length === 0 || !this.#isBuilt(read, placement)) candidate.anyRow()
    else {
      await this.#searchPartition(read, term, candidate, placement).catch((error: unknown) => {
        if (!(error instanceof EntriesMovedError)) throw error
        candidate.anyRow()
      })
    }
    await read.rows.read([candidate])
  }

  async #searchPartition(read: IndexRead, term: Uint8Array, candidate: Candidate, placement: Placement): Promise<void> {
    const shard = shardOf(candidate.token)
    const prefix = Buffer.concat([termPrefix(term), encodeClustering([encodeToken(candidate.token)])])
    const entries = new EntrySearch(this.#parts, read, placement, {
      target: { kind: "partition", token: shardToken(shard), key: shardKey(shard) },
      slices: [prefixSlice(prefix)],
      after: null,
      limit: this.#firstBatch(read),
    })
    for await (const { positions } of entries.rounds()) {
      for (const { key, clustering } of positions) {
        if (key.length === 0) candidate.add(ANY_ROW)
        else if (key.equals(candidate.key)) candidate.add(clustering)
      }
      await this.#afterRound(read, positions, candidate)
      if (candidate.isSettled || read.rows.isDone) return
    }
  }

  /**
   * Runs after each round of entries. `open` is the partition whose entries are still arriving. While its entries fill
   * whole rounds, it also scans the same number of that partition's rows. Either the scan or the entry search finishes
   * first, so a page costs at most about twice the cheaper of the two.
   */
  async #afterRound(read: IndexRead, positions: readonly EntryPosition[], open: Candidate | undefined): Promise<void> {
    const count = positions.length
    if (open !== undefined && count >= this.#firstBatch(read) && open.entries >= count) {
      await read.rows.scanAhead(open, count)
    }
    await endRound(read, positions)
  }

  /** Searches one subrange that has a single set of replicas, and reads the candidate rows. */
  async #runPiece(read: IndexRead, { range, placement }: RingPiece, begun: BegunSearch | null): Promise<void> {
    const { command, rows } = read
    const candidates = new Candidates(command, this.#deps.sizes)
    const part = partToRead(command, range)
    if (begun === null) {
      for (let left: TokenRange | null = part; left !== null && !rows.isDone;) {
        left = await this.#runShards(read, left, placement, candidates)
      }
      return
    }
    // The entries of a single term arrive in token order, so each partition is read as soon as its entries are
    // complete.
    for (let round = await begun.first; ; round = await begun.entries.round(round.after)) {
      const { positions, after } = round
      candidates.add(positions.filter(({ token }) => rangeContains(part, token.high, token.low)))
      await rows.read(candidates.take(after === null))
      await this.#afterRound(read, positions, candidates.last)
      if (rows.isDone || after === null) return
    }
  }

  /**
   * Searches for several terms. Each shard of the index (a 64th of the ring) orders its entries by term, so they are
   * collected and sorted by token. If a shard has too many entries to sort, its part of the base table is scanned
   * instead. Returns the range that remains to be searched after such a shard, or null when the search is finished.
   */
  async #runShards(
    read: IndexRead,
    part: TokenRange,
    placement: Placement,
    candidates: Candidates,
  ): Promise<TokenRange | null> {
    const { indexCommandEntries: limit, indexSortedEntries, indexSortedBytes } = this.#deps.sizes
    let shard = -1
    let positions: EntryPosition[] = []
    let bytes = 0
    const endShard = (): void => {
      // Only the partitions need sorting here, because a candidate sorts its own rows.
      candidates.add(positions.sort((a, b) => comparePositions(a, b, () => 0)))
      positions = []
      bytes = 0
    }
    const target = { kind: "range", range: shardRange(part) } as const
    const query = { target, slices: read.search.slices, after: null, limit }
    const entries = new EntrySearch(this.#parts, read, placement, query)
    for await (const { positions: found, after } of entries.rounds()) {
      for (const position of found) {
        if (!rangeContains(part, position.token.high, position.token.low)) continue
        const positionShard = shardOf(position.token)
        if (positionShard !== shard) endShard()
        shard = positionShard
        positions.push(position)
        bytes += position.key.length + position.clustering.length
      }
      if (after === null) endShard()
      await read.rows.read(candidates.take(true))
      if (read.rows.isDone) return null
      await endRound(read, found)
      if (positions.length <= indexSortedEntries && bytes <= indexSortedBytes) continue
      // Scan at least as many rows as there were entries. The next command reads these entries again, and that would
      // dominate the cost if each command returned only a few rows.
      await read.rows.scan(partOfShard(shard, part), positions.length)
      return shardOf(part.end) === shard ? null : { start: shardEnd(shard), end: part.end }
    }
    return null
  }
}

/** Replaces a ring whose ranges all have the same replicas with a single range, which is much cheaper to split. */
function simplified(ring: readonly PlacedRange[]): readonly PlacedRange[] {
  if (new Set(ring.map(({ placement }) => placement.read.toSorted((a, b) => a - b).join())).size !== 1) return ring
  const { high, low } = MIN_TOKEN
  return [{ ...(ring[0] as PlacedRange), startHigh: high, startLow: low, endHigh: high, endLow: low }]
}

/** Stale entries do not count towards the limit, so one command may take any number of rounds. */
async function endRound({ budget, completion }: IndexRead, positions: readonly EntryPosition[]): Promise<void> {
  const bytes = positions.reduce((sum, { key, clustering }) => sum + key.length + clustering.length, 0)
  await budget.spend(positions.length, bytes)
  if (completion.isUnwanted === true) throw overloadedByReads()
}

/** The part of the range that remains to be read from the command's paging position onwards. */
function partToRead({ after }: ReadCommand, range: TokenRange): TokenRange {
  if (after === null || !rangeContains(range, after.token.high, after.token.low)) return range
  return { start: tokenBefore(after.token), end: range.end }
}

function partOfShard(shard: number, { start, end }: TokenRange): TokenRange {
  return {
    start: shardOf(start) === shard ? start : shardStart(shard),
    end: shardOf(end) === shard ? end : shardEnd(shard),
  }
}
