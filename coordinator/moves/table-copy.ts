// Streams token ranges of one table from their current owners to this node. Whatever cannot be streamed as SSTable
// blocks (block-copy.ts) is pulled as rows:
//
// 1. Up to RANGES_AT_ONCE ranges are read concurrently, one page at a time (page-size.ts). Each source queues
//    these reads and throttles them in favour of its clients (reads/streaming-read-throttle.ts), so this limit also
//    bounds its queue.
// 2. Pages are collected into a chunk of about `streamChunkBytes`, which a worker thread writes as an SSTable while the
//    next chunk is read. If the table has views or indexes, its rows go through the commit log one by one instead. That
//    is slower, but it updates the views and indexes like any other write.
// 3. Once a chunk is durable, the position that it reaches is saved (checkpoint.ts). An interrupted copy resumes there.
//
// A page is bounded by the bytes that its sources examine (reads/scan-page.ts). If a page keeps failing although its
// sources are up, the copy fails (page-retries.ts).
//
// If the sources (copy-sources.ts) disagree, they are read-repaired first. Every copied row has therefore been applied,
// and has generated its view updates, on some existing replica. Views have no read repair: their sources' entries are
// only merged, exactly as this node's store would merge them (docs/internals/views.md, section 8).
import { ByteWriter } from "../../data/support/bytes.ts"
import type { RowSink } from "../../data/store/local-store.ts"
import { equalTokens } from "../../data/ring/token.ts"
import type { Token, TokenRange } from "../../data/ring/topology.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { NodeId } from "../../runtime/network.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { CopySession } from "../node-coordinator.ts"
import type { ReadPosition } from "../reads/read-position.ts"
import { ScanPage } from "../reads/scan-page.ts"
import { BlockCopy } from "./block-copy.ts"
import { CopiedPage, mutationsIn } from "./copied-page.ts"
import type { CopiedRange, CopierDeps, CopyPlan, CopyStats, RowFiles } from "./copy-plan.ts"
import { PageRetries, StreamStalledError } from "./page-retries.ts"
import { PageSize } from "./page-size.ts"
import { nodeName } from "../cluster/node-names.ts"

export const RANGES_AT_ONCE = 8
const RETRY_MS = 1000
/** If choosing the sources takes this long, one of them was down, so the page's earlier failures no longer count. */
const SOURCE_WAIT_MS = 100

interface ReadPage {
  readonly page: CopiedPage
  readonly session: CopySession
  /** The position at which the next page starts, or null if this is the last page of its range. */
  readonly end: ReadPosition | null
}

interface ChunkPage {
  readonly memory: Uint8Array<SharedArrayBuffer>
  readonly session: CopySession
  isTruncatedOrDropped(): boolean
}

export class TableCopy {
  readonly stats: CopyStats
  readonly #deps: CopierDeps
  readonly #plan: CopyPlan
  #remainingRanges: CopiedRange[] = []
  /** The pages that are not durable yet. `#reached` holds the token that they reach in each range. */
  #chunk: ChunkPage[] = []
  #chunkBytes = 0
  #reached = new Map<CopiedRange, Token>()
  /** The save of the previous chunk, while it runs. It never rejects; its error goes to `#failure`. */
  #saving: Promise<void> | null = null
  /**
   * The buffers of durable pages, for reuse. The garbage collector does not count shared memory and would let it pile
   * up.
   */
  readonly #spare: SharedArrayBuffer[] = []
  readonly #pageSize: PageSize
  #failure: unknown = null
  #stall: StreamStalledError | null = null

  constructor(deps: CopierDeps, plan: CopyPlan) {
    const { table, ranges } = plan
    this.#deps = deps
    this.#pageSize = new PageSize(deps.sizes.streamPageRows)
    this.#plan = plan
    this.stats = {
      keyspace: table.keyspace,
      table: table.name,
      rows: 0,
      bytes: 0,
      ranges: ranges.length,
      rangesDone: ranges.length - ranges.filter(isUnfinished).length,
    }
  }

  /**
   * Resolves when the chosen ranges are durable or the copy is no longer needed. Rejects on a disk error or a stalled page.
   */
  async run(chosen: readonly CopiedRange[] = this.#plan.ranges): Promise<void> {
    const { files } = this.#deps
    this.#remainingRanges = chosen.filter(isUnfinished)
    const end = files.suspendPurging(this.#plan.table.id)
    try {
      if (this.#plan.suspect === undefined)
        await new BlockCopy(this.#deps, files.blocks, this.#plan, this.stats).run(this.#remainingRanges)
      this.#remainingRanges = this.#remainingRanges.filter(isUnfinished)
      // Wait for all #work loops before throwing, so that none of them overlaps with a retry.
      await Promise.all(Array.from({ length: RANGES_AT_ONCE }, () => this.#work()))
      await this.#saving
      // Save the progress after a stalled page, so that the other ranges keep theirs. Do not save it after a disk
      // failure, because it would cover an earlier chunk that may be missing.
      if (this.#failure !== null) throw this.#failure
      await this.#save()
      if (this.#stall !== null) throw this.#stall
    } finally {
      end()
    }
  }

  /**
   * The SSTable writer, or null if rows must go through the commit log. It is checked on every use, since a view or an
   * index may be created at any time.
   */
  get #files(): RowFiles | null {
    const table = this.#plan.currentSchema()
    if (table === null) return null
    // A TRUNCATE ends the marks, and with them the rebuilding of views and indexes that follows a refill.
    const isRebuilt = this.#deps.isRefill === true && this.#deps.damage.tables.has(table.id)
    return isRebuilt || table.views.length + table.indexes.length === 0 ? this.#deps.files : null
  }

  get #shouldContinue(): boolean {
    return this.#failure === null && this.#stall === null && this.#plan.shouldContinue()
  }

  async #work(): Promise<void> {
    const out = new ByteWriter(1024)
    try {
      for (
        let next = this.#remainingRanges.shift();
        next !== undefined && this.#shouldContinue;
        next = this.#remainingRanges.shift()
      )
        await this.#copy(next, out)
    } catch (error) {
      if (error instanceof StreamStalledError) this.#stall ??= error
      else this.#failure ??= error
    }
  }

  async #copy(part: CopiedRange, out: ByteWriter): Promise<void> {
    const range = { start: part.upTo, end: part.range.end }
    let from: ReadPosition | null = null
    while (this.#shouldContinue) {
      const found = await this.#read(range, from, out)
      if (found === null) return
      if (this.#plan.suspect !== undefined) await this.#plan.suspect.check()
      await this.#storePage(found.page, found.session)
      from = found.end
      // The last partition may continue on the next page, so only the tokens before it are complete.
      this.#reached.set(part, from === null ? range.end : before(from.token, range.start))
      while (this.#chunkBytes >= this.#deps.sizes.streamChunkBytes && this.#failure === null) {
        await (this.#saving ?? this.#saveInBackground())
      }
      if (from !== null) continue
      this.stats.rangesDone++
      return
    }
  }

  async #storePage(page: CopiedPage, session: CopySession): Promise<void> {
    const { id } = this.#plan.table
    this.stats.rows += page.rows
    this.stats.bytes += page.bytes
    if (page.bytes === 0) return
    if (this.#files !== null)
      this.#chunk.push({
        memory: page.copyToSharedMemory(this.#spare.pop()),
        session,
        isTruncatedOrDropped: () => session.isTruncatedOrDropped(id),
      })
    else for (const mutation of page.mutations()) await session.apply(mutation)
    this.#chunkBytes += page.bytes
  }

  #saveInBackground(): void {
    this.#saving = this.#save()
      .catch((error: unknown) => void (this.#failure ??= error))
      .finally(() => (this.#saving = null))
  }

  /**
   * Makes the current chunk durable, and then saves the progress. REQUIRES: all earlier chunks are durable, since the
   * saved progress covers them too.
   */
  async #save(): Promise<void> {
    const [chunk, reached] = [this.#chunk, this.#reached]
    this.#chunk = []
    this.#chunkBytes = 0
    this.#reached = new Map()
    if (chunk.length + reached.size === 0) return
    const files = this.#files
    if (chunk.length > 0) await files?.ingest(this.#plan.table.id, chunk, this.#deps.isRefill)
    // Check again: if an index was created during the ingest, its build has not seen the new SSTable.
    if (files === null || this.#files === null)
      for (const { memory, session } of chunk)
        for (const mutation of mutationsIn(Buffer.from(memory))) await session.apply(mutation)
    for (const { memory } of chunk) this.#spare.push(memory.buffer)
    await this.#deps.durable()
    for (const [part, token] of reached) part.upTo = token
    await this.#plan.saveProgress()
  }

  /**
   * Reads one page, with retries, and waits for sources that are down. Returns null if the copy is no longer needed.
   * Rejects with StreamStalledError.
   */
  async #read(range: TokenRange, from: ReadPosition | null, out: ByteWriter): Promise<ReadPage | null> {
    const { clock, log, maxMutationBytes } = this.#deps
    const { table } = this.#plan
    const retries = new PageRetries(table, range)
    while (this.#shouldContinue) {
      const page = new CopiedPage(table, maxMutationBytes, out, this.#plan.suspect?.from(range))
      const waitedSinceMs = clock.monotonicMs()
      const sources = await this.#plan.sources(range)
      if (sources === null) return null
      const sentMs = clock.monotonicMs()
      if (sentMs - waitedSinceMs >= SOURCE_WAIT_MS) retries.reset()
      // Open the session before reading, so that a TRUNCATE between the read and the write discards this page.
      const session = this.#deps.openSession()
      if (sources.length === 0) {
        log(`No replica is left to copy a range of ${table.keyspace}.${table.name} from`)
        return { page, session, end: null }
      }
      try {
        const end = await this.#readOnce(range, from, sources, page)
        this.#pageSize.received(page.rows, page.rowBytes, clock.monotonicMs() - sentMs)
        return { page, session, end }
      } catch (error) {
        if (kindOfError(error) !== "expected") throw error
        retries.failed(
          error,
          sources.map((node) => this.#addressOf(node)),
        )
        this.#pageSize.failed()
        await clock.sleep(RETRY_MS)
      }
    }
    return null
  }

  /** Resolves with the position of the next page, or null at the end of the range. */
  async #readOnce(
    range: TokenRange,
    from: ReadPosition | null,
    sources: readonly NodeId[],
    sink: RowSink,
  ): Promise<ReadPosition | null> {
    const table = this.#plan.currentSchema() ?? this.#plan.table
    const nowSeconds = Math.floor(this.#deps.clock.nowMicros() / 1e6)
    const { rows: limit, maxBytes: pageBytes } = this.#pageSize
    const page = new ScanPage({ table, nowSeconds, range, limit, pageBytes, isBulk: true }, from, sink)
    // A view's digest covers only visible rows, so equal digests would hide a retraction that only one source has.
    if (table.kind === "view" && sources.length > 1) await this.#deps.reconcile(page.command, sources, page)
    else await this.#deps.readFrom(page.command, sources, page)
    return page.end
  }

  #addressOf(node: NodeId): string {
    return nodeName(this.#deps.metadata.current().nodes, node)
  }
}

function isUnfinished({ range, upTo }: CopiedRange): boolean {
  return !equalTokens(range.end, upTo)
}

/** The preceding token, but never one before `start`. */
function before(token: Token, start: Token): Token {
  if (equalTokens(token, start)) return start
  return token.low === 0 ? { high: token.high - 1, low: 0xffffffff } : { high: token.high, low: token.low - 1 }
}
