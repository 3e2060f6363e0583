// Brings ranges of a table to this node, which is about to own them, from those who own them now.
//
//   1. Some ranges at a time are read page by page (page-size.ts). That is all the credit that sources have (reads/bulk-turns.ts).
//   2. Pages become a chunk of about `streamChunkBytes`, which a worker writes as an SSTable while the next is read.
//      Rows from which something follows (entries of views and indexes) go through the log instead, one by one: slower,
//      and told to the views like every write.
//   3. Once a chunk is durable, so is how far it reaches (checkpoint.ts): whoever is interrupted goes on from there.
//
// A page is bounded by the bytes that its sources examine (reads/scan-page.ts). One that keeps failing although its
// sources are up fails the copy (page-retries.ts).
//
// Sources (copy-sources.ts) that differ are repaired first, so that some replica has told its views of whatever is copied.
import { ByteWriter } from "../../data/bytes.ts"
import type { InternalSizes } from "../../data/internal-sizes.ts"
import type { RowSink } from "../../data/local-store.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import type { TableId, TableSchema } from "../../data/schema.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import type { Clock } from "../../runtime/clock.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { NodeId } from "../../runtime/network.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import type { CopyTime } from "../node-coordinator.ts"
import type { ReadPosition } from "../reads/read-position.ts"
import { ScanPage } from "../reads/scan-page.ts"
import { CopiedPage, mutationsIn } from "./copied-page.ts"
import { PageRetries, StreamStalledError } from "./page-retries.ts"
import { PageSize } from "./page-size.ts"

export const RANGES_AT_ONCE = 8
const RETRY_MS = 1000
/** Choosing the sources takes this long only if one of them was down. */
const SOURCE_WAIT_MS = 100

/** A store that takes rows as files. */
export interface RowFiles {
  /** Before the first row is read; what it returns is called when the last has come. */
  beginCopy(table: TableId): () => void
  ingest(
    table: TableId,
    rows: readonly { readonly memory: Uint8Array<SharedArrayBuffer>; isVoid(): boolean }[],
  ): Promise<void>
}

export interface CopierDeps {
  readonly clock: Clock
  readonly metadata: ClusterMetadata
  readonly maxMutationBytes: number
  readonly sizes: InternalSizes
  /** See NodeCoordinator.readFrom. */
  readFrom(command: ReadCommand, nodes: readonly NodeId[], sink: RowSink): Promise<void>
  beginCopy(): CopyTime
  /** Null: the store has none. */
  readonly files: RowFiles | null
  /** Resolves when all that was applied is on the disk. */
  durable(): Promise<void>
  readonly log: (line: string) => void
}

/** A range that does not go over the seam of the ring. */
export interface CopiedRange {
  readonly range: TokenRange
  /** All before it, and itself, is copied and durable. */
  upTo: Token
}

export interface CopyPlan {
  readonly table: TableSchema
  readonly ranges: readonly CopiedRange[]
  /** The table as it is now; null: dropped. */
  now(): TableSchema | null
  /** Waits until there are enough. None: no owner is left. Null: nobody needs the copy any more. */
  sources(range: TokenRange): Promise<readonly NodeId[] | null>
  /** False: nobody needs the copy any more. */
  goesOn(): boolean
  /** `upTo` of the ranges has changed. Resolves when that is durable. */
  reached(): Promise<void>
}

/** For people. */
export interface CopyFigures {
  readonly keyspace: string
  readonly table: string
  rows: number
  bytes: number
  readonly ranges: number
  rangesDone: number
}

interface ReadPage {
  readonly page: CopiedPage
  readonly time: CopyTime
  /** Null: it is the last page of its range. */
  readonly end: ReadPosition | null
}

interface ChunkPage {
  readonly memory: Uint8Array<SharedArrayBuffer>
  readonly time: CopyTime
  isVoid(): boolean
}

export class TableCopy {
  readonly figures: CopyFigures
  readonly #deps: CopierDeps
  readonly #plan: CopyPlan
  readonly #left: CopiedRange[]
  /** Pages that are not durable yet, and how far they reach. */
  #chunk: ChunkPage[] = []
  #chunkBytes = 0
  #reached = new Map<CopiedRange, Token>()
  /** Of the chunk before. It does not reject: see `#failure`. */
  #saving: Promise<void> | null = null
  /** Of pages that are durable. The collector does not count shared memory, and would let it pile up. */
  readonly #spare: SharedArrayBuffer[] = []
  readonly #pageSize: PageSize
  #failure: unknown = null
  #stall: StreamStalledError | null = null

  constructor(deps: CopierDeps, plan: CopyPlan) {
    const { table, ranges } = plan
    this.#deps = deps
    this.#pageSize = new PageSize(deps.sizes.streamPageRows)
    this.#plan = plan
    this.#left = ranges.filter(({ range, upTo }) => !isSame(range.end, upTo))
    this.figures = {
      keyspace: table.keyspace,
      table: table.name,
      rows: 0,
      bytes: 0,
      ranges: ranges.length,
      rangesDone: ranges.length - this.#left.length,
    }
  }

  /** Resolves when all is durable, or nobody needs it any more. Rejects when the disk refuses or a page stalls. */
  async run(): Promise<void> {
    const end = this.#deps.files?.beginCopy(this.#plan.table.id)
    try {
      // All have ended before the first failure counts: whoever tries again must be alone.
      await Promise.all(Array.from({ length: RANGES_AT_ONCE }, () => this.#work()))
      await this.#saving
      // After a stall the other ranges keep their progress. After a disk failure an earlier chunk may be missing.
      if (this.#failure !== null) throw this.#failure
      await this.#save()
      if (this.#stall !== null) throw this.#stall
    } finally {
      end?.()
    }
  }

  /** Null: rows go through the log. A view or an index may be made at any time. */
  get #files(): RowFiles | null {
    const table = this.#plan.now()
    return table?.views.length === 0 && table.indexes.length === 0 ? this.#deps.files : null
  }

  get #goesOn(): boolean {
    return this.#failure === null && this.#stall === null && this.#plan.goesOn()
  }

  async #work(): Promise<void> {
    const out = new ByteWriter(1024)
    try {
      for (let next = this.#left.shift(); next !== undefined && this.#goesOn; next = this.#left.shift())
        await this.#copy(next, out)
    } catch (error) {
      if (error instanceof StreamStalledError) this.#stall ??= error
      else this.#failure ??= error
    }
  }

  async #copy(part: CopiedRange, out: ByteWriter): Promise<void> {
    const range = { start: part.upTo, end: part.range.end }
    let from: ReadPosition | null = null
    while (this.#goesOn) {
      const found = await this.#read(range, from, out)
      if (found === null) return
      await this.#take(found.page, found.time)
      from = found.end
      // The partition at hand may go on.
      this.#reached.set(part, from === null ? range.end : before(from.token, range.start))
      while (this.#chunkBytes >= this.#deps.sizes.streamChunkBytes && this.#failure === null) {
        await (this.#saving ?? this.#saveMeanwhile())
      }
      if (from !== null) continue
      this.figures.rangesDone++
      return
    }
  }

  async #take(page: CopiedPage, time: CopyTime): Promise<void> {
    const { id } = this.#plan.table
    this.figures.rows += page.rows
    this.figures.bytes += page.bytes
    if (page.bytes === 0) return
    if (this.#files !== null)
      this.#chunk.push({ memory: page.shared(this.#spare.pop()), time, isVoid: () => time.isVoid(id) })
    else for (const mutation of page.mutations()) await time.apply(mutation)
    this.#chunkBytes += page.bytes
  }

  #saveMeanwhile(): void {
    this.#saving = this.#save()
      .catch((error: unknown) => void (this.#failure ??= error))
      .finally(() => (this.#saving = null))
  }

  /** Makes durable what has come so far, and then how far it reaches. REQUIRES: all chunks before it are durable, since that includes them. */
  async #save(): Promise<void> {
    const [chunk, reached] = [this.#chunk, this.#reached]
    this.#chunk = []
    this.#chunkBytes = 0
    this.#reached = new Map()
    if (chunk.length + reached.size === 0) return
    if (chunk.length > 0) await this.#files?.ingest(this.#plan.table.id, chunk)
    // Asked again: the build of an index that was made meanwhile has not seen the new file.
    if (this.#files === null)
      for (const { memory, time } of chunk)
        for (const mutation of mutationsIn(Buffer.from(memory))) await time.apply(mutation)
    for (const { memory } of chunk) this.#spare.push(memory.buffer)
    await this.#deps.durable()
    for (const [part, token] of reached) part.upTo = token
    await this.#plan.reached()
  }

  /** Waits for sources that are down. Null: the copy is no longer needed. Rejects with StreamStalledError. */
  async #read(range: TokenRange, from: ReadPosition | null, out: ByteWriter): Promise<ReadPage | null> {
    const { clock, log, maxMutationBytes } = this.#deps
    const { table } = this.#plan
    const retries = new PageRetries(table, range)
    while (this.#goesOn) {
      const page = new CopiedPage(table, maxMutationBytes, out)
      const waitedSinceMs = clock.monotonicMs()
      const sources = await this.#plan.sources(range)
      if (sources === null) return null
      const askedMs = clock.monotonicMs()
      if (askedMs - waitedSinceMs >= SOURCE_WAIT_MS) retries.reset()
      // Before it is read: what is truncated from now on does not come back.
      const time = this.#deps.beginCopy()
      if (sources.length === 0) {
        log(`No replica is left to copy a range of ${table.keyspace}.${table.name} from`)
        return { page, time, end: null }
      }
      try {
        const end = await this.#readOnce(range, from, sources, page)
        this.#pageSize.came(page.rows, page.rowBytes, clock.monotonicMs() - askedMs)
        return { page, time, end }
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
    const table = this.#plan.now() ?? this.#plan.table
    const nowSeconds = Math.floor(this.#deps.clock.nowMicros() / 1e6)
    const { rows: limit, maxBytes: pageBytes } = this.#pageSize
    const page = new ScanPage({ table, nowSeconds, range, limit, pageBytes, isBulk: true }, from, sink)
    await this.#deps.readFrom(page.command, sources, page)
    return page.end
  }

  #addressOf(node: NodeId): string {
    return this.#deps.metadata.current().nodes.get(node)?.listenAddress ?? `node ${node}`
  }
}

function isSame(a: Token, b: Token): boolean {
  return a.high === b.high && a.low === b.low
}

/** The token before this one, but none before the start. */
function before(token: Token, start: Token): Token {
  if (isSame(token, start)) return start
  return token.low === 0 ? { high: token.high - 1, low: 0xffffffff } : { high: token.high, low: token.low - 1 }
}
