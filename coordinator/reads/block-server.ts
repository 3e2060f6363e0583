// Serves the requests with which another node streams SSTable blocks from this one (requests/block-messages.ts). They
// arrive through the StreamingReadThrottle, so all writes that the new owner was not sent have been applied.
import type { OutgoingSegment } from "../../data/store/block-stream.ts"
import { ByteReader, ByteWriter } from "../../data/support/bytes.ts"
import { IncompleteError } from "../../data/store/damage.ts"
import { reportIfBug } from "../../runtime/bugs.ts"
import type { Timer } from "../../runtime/clock.ts"
import { LANE, MAX_MESSAGE_SIZE } from "../../runtime/network.ts"
import {
  BLOCK_OUTCOME,
  BLOCK_REQUEST,
  type OpenRequest,
  readOpenRequest,
  writeBlocks,
  writeOpenedSegment,
  writeRepairState,
} from "../requests/block-messages.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { type Message, VERB } from "../requests/messages.ts"

/** A segment keeps compacted files on the disk, so it is closed when unused. Its reader would only have to open it again. */
const IDLE_MS = 60_000

/** Writes the payload, or is the outcome that has none. */
type Response = ((out: ByteWriter) => void) | number

export class BlockServer {
  readonly #deps: CoordinatorDeps
  readonly #sent: (bytes: number) => void
  readonly #open = new Map<number, { readonly segment: OutgoingSegment; timer: Timer }>()
  /** Read buffers, kept while a segment is open. New ones would cause a full garbage collection every 10 MB. */
  readonly #sparePages: ByteWriter[] = []
  /** Starts at random, so that a request for a segment of an earlier process finds nothing. */
  #lastId: number
  #isStopped = false

  constructor(deps: CoordinatorDeps, sent: (bytes: number) => void) {
    this.#deps = deps
    this.#sent = sent
    this.#lastId = deps.random.child("segments").uint32()
  }

  /** Returns before the disk has been read, because that wait takes no time from clients. */
  serve(message: Message): void {
    this.#respond(message.flags, new ByteReader(message.bytes, message.at)).then(
      (response) => this.#send(message, response),
      (error: unknown) => this.refuse(message, error),
    )
  }

  refuse(message: Message, error: unknown): void {
    if (this.#isStopped) return
    reportIfBug(error, this.#deps.reportBug, `a stream to node ${message.from}`)
    this.#send(message, error instanceof IncompleteError ? BLOCK_OUTCOME.declined : BLOCK_OUTCOME.failed)
  }

  stop(): void {
    this.#isStopped = true
    for (const id of this.#open.keys()) this.#close(id)
  }

  async #respond(kind: number, reader: ByteReader): Promise<Response> {
    if (kind === BLOCK_REQUEST.open) return this.#openSegment(readOpenRequest(reader))
    const { clock, sizes } = this.#deps
    const id = reader.uint32("segment")
    if (kind === BLOCK_REQUEST.close) this.#close(id)
    const open = this.#open.get(id)
    if (open === undefined) return BLOCK_OUTCOME.failed
    clock.cancel(open.timer)
    open.timer = clock.after(IDLE_MS, () => this.#close(id))
    if (kind === BLOCK_REQUEST.repairs) return (out) => writeRepairState(open.segment.repairState, out)
    // Under a low limit, a full page would keep the requests behind it waiting until they time out.
    const maxBytes = Math.min(sizes.streamBlockPageBytes, (this.#deps.bulk?.bytesPerSecond || Infinity) / 20)
    const page = this.#sparePages.pop() ?? new ByteWriter()
    const blocks = await open.segment.read(reader.uint32("slice"), reader.uint32("block"), maxBytes, page)
    // A block holds at least a row, and only the streaming of rows can split a collection.
    if (blocks.some(({ length }) => length > MAX_MESSAGE_SIZE / 2)) return BLOCK_OUTCOME.declined
    return (out) => {
      writeBlocks(blocks, out)
      if (this.#open.size > 0) this.#sparePages.push(page)
    }
  }

  async #openSegment({ table, range, format, isFirst, flushes }: OpenRequest): Promise<Response> {
    const { blocks, store, sizes, clock } = this.#deps
    const { diskBytes, memtableBytes } = store.stats(table)
    if (isFirst && diskBytes + memtableBytes < sizes.streamBlocksFromBytes) return BLOCK_OUTCOME.declined
    if (flushes) await blocks.flush(table)
    if (this.#isStopped) return BLOCK_OUTCOME.failed
    const limits = { rows: sizes.streamSegmentRows, bytes: sizes.streamSegmentBytes }
    const segment = blocks.send(table, range, isFirst ? limits : null)
    if (segment.format > format) {
      segment.close()
      return BLOCK_OUTCOME.declined
    }
    const id = (this.#lastId = (this.#lastId + 1) >>> 0)
    this.#open.set(id, { segment, timer: clock.after(IDLE_MS, () => this.#close(id)) })
    return (out) => writeOpenedSegment({ ...segment, id }, out)
  }

  #close(id: number): void {
    const open = this.#open.get(id)
    if (open === undefined) return
    this.#open.delete(id)
    if (this.#open.size === 0) this.#sparePages.length = 0
    this.#deps.clock.cancel(open.timer)
    open.segment.close()
  }

  #send({ from, requestId, timeoutMs }: Message, response: Response): void {
    if (requestId === 0 || this.#isStopped) return
    const { router } = this.#deps
    const isServed = typeof response === "function"
    const out = router.begin(VERB.blocksAnswer, isServed ? BLOCK_OUTCOME.served : response, requestId, timeoutMs)
    if (isServed) response(out)
    if (router.send(from, LANE.bulk)) this.#sent(out.length)
  }
}
