// Brings ranges of a table to this node, which is about to own them, from those who own them now.
//
//   1. Some ranges at a time are read page by page (page-size.ts). That is all the credit that sources have (reads/bulk-turns.ts).
//   2. Pages become a chunk of about CHUNK_BYTES, which a worker writes as an SSTable while the next is read. Rows from which something follows
//      (entries of views and indexes) go through the log instead, one by one: slower, and told to the views like every write.
//   3. Once a chunk is durable, so is how far it reaches (checkpoint.ts): whoever is interrupted goes on from there.
//
// Sources (copy-sources.ts) that differ are repaired first, so that some replica has told its views of whatever is copied.
import { ByteWriter } from "../../data/bytes.ts"
import type { RowSink } from "../../data/local-store.ts"
import { NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import type { TableId, TableSchema } from "../../data/schema.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import type { Clock } from "../../runtime/clock.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { NodeId } from "../../runtime/network.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { CopyTime } from "../node-coordinator.ts"
import { CopiedPage, mutationsIn } from "./copied-page.ts"
import { PageSize } from "./page-size.ts"

export const RANGES_AT_ONCE = 8
const CHUNK_BYTES = 32 << 20
const RETRY_MS = 1000

/** A store that takes rows as files. */
export interface RowFiles {
  /** Before the first row is read; what it returns is called when the last has come. */
  beginCopy(table: TableId): () => void
  ingest(table: TableId, rows: readonly { readonly memory: Uint8Array<SharedArrayBuffer>; isVoid(): boolean }[]): Promise<void>
}

export interface CopierDeps {
  readonly clock: Clock
  readonly maxMutationBytes: number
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
  readonly #pageSize = new PageSize()
  #failure: unknown = null

  constructor(deps: CopierDeps, plan: CopyPlan) {
    const { table, ranges } = plan
    this.#deps = deps
    this.#plan = plan
    this.#left = ranges.filter(({ range, upTo }) => !isSame(range.end, upTo))
    this.figures = { keyspace: table.keyspace, table: table.name, rows: 0, bytes: 0, ranges: ranges.length, rangesDone: ranges.length - this.#left.length }
  }

  /** Resolves when all is durable, or nobody needs it any more. Rejects when the disk refuses. */
  async run(): Promise<void> {
    const end = this.#deps.files?.beginCopy(this.#plan.table.id)
    try {
      // All have ended before the first failure counts: whoever tries again must be alone.
      await Promise.all(Array.from({ length: RANGES_AT_ONCE }, () => this.#work()))
      await this.#saving
      if (this.#failure !== null) throw this.#failure
      await this.#save()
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
    return this.#failure === null && this.#plan.goesOn()
  }

  async #work(): Promise<void> {
    const out = new ByteWriter(1024)
    try {
      for (let next = this.#left.shift(); next !== undefined && this.#goesOn; next = this.#left.shift()) await this.#copy(next, out)
    } catch (error) {
      this.#failure ??= error
    }
  }

  async #copy(part: CopiedRange, out: ByteWriter): Promise<void> {
    const range = { start: part.upTo, end: part.range.end }
    let after: ReadCommand["after"] = null
    while (this.#goesOn) {
      const found = await this.#read(range, after, out)
      if (found === null) return
      const { page, time } = found
      await this.#take(page, time)
      after = page.last
      // The partition at hand may go on.
      const reached = page.isEmpty ? range.end : before((after as NonNullable<typeof after>).token, range.start)
      this.#reached.set(part, reached)
      while (this.#chunkBytes >= CHUNK_BYTES && this.#failure === null) await (this.#saving ?? this.#saveMeanwhile())
      if (!page.isEmpty) continue
      this.figures.rangesDone++
      return
    }
  }

  async #take(page: CopiedPage, time: CopyTime): Promise<void> {
    const { id } = this.#plan.table
    this.figures.rows += page.rows
    this.figures.bytes += page.bytes
    if (page.bytes === 0) return
    if (this.#files !== null) this.#chunk.push({ memory: page.shared(this.#spare.pop()), time, isVoid: () => time.isVoid(id) })
    else for (const mutation of page.mutations()) await time.apply(mutation)
    this.#chunkBytes += page.bytes
  }

  #saveMeanwhile(): void {
    this.#saving = this.#save().catch((error: unknown) => void (this.#failure ??= error)).finally(() => (this.#saving = null))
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
    if (this.#files === null) for (const { memory, time } of chunk) for (const mutation of mutationsIn(Buffer.from(memory))) await time.apply(mutation)
    for (const { memory } of chunk) this.#spare.push(memory.buffer)
    await this.#deps.durable()
    for (const [part, token] of reached) part.upTo = token
    await this.#plan.reached()
  }

  /** Waits for owners that are down or slow. Null: nobody needs it any more. */
  async #read(range: TokenRange, after: ReadCommand["after"], out: ByteWriter): Promise<{ page: CopiedPage; time: CopyTime } | null> {
    const { clock, log, maxMutationBytes } = this.#deps
    const { table } = this.#plan
    while (this.#goesOn) {
      const page = new CopiedPage(table, maxMutationBytes, after, out)
      const sources = await this.#plan.sources(range)
      if (sources === null) return null
      // Before it is read: what is truncated from now on does not come back.
      const time = this.#deps.beginCopy()
      if (sources.length === 0) {
        log(`No replica is left to copy a range of ${table.keyspace}.${table.name} from`)
        return { page, time }
      }
      try {
        const askedMs = clock.monotonicMs()
        await this.#readOnce({ range, after }, sources, page)
        this.#pageSize.came(page.rows, page.bytes, clock.monotonicMs() - askedMs)
        return { page, time }
      } catch (error) {
        if (kindOfError(error) !== "expected") throw error
        this.#pageSize.failed()
        await clock.sleep(RETRY_MS)
      }
    }
    return null
  }

  #readOnce({ range, after }: Pick<ReadCommand, "after"> & { readonly range: TokenRange }, sources: readonly NodeId[], sink: RowSink): Promise<void> {
    const command: ReadCommand = {
      table: this.#plan.now() ?? this.#plan.table, nowSeconds: Math.floor(this.#deps.clock.nowMicros() / 1e6), target: { kind: "range", range }, slices: null, reversed: false,
      limit: this.#pageSize.rows, perPartitionLimit: NO_LIMIT, after, isBulk: true,
    }
    return this.#deps.readFrom(command, sources, sink)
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
