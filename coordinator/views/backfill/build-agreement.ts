// An optimization of view builds that saves every base replica from sending every entry. The primary replica of a token
// range builds it first. Each other replica then asks the primary for a digest of its base rows in the range. If the
// digest equals its own, it skips the range, because it would send exactly the same entries. If the digests differ or
// the primary does not respond, it builds the range itself. See section 4.8 of docs/internals/views.md.
//
// VERB.buildDigest: u32 view, i64 start token, i64 end token.
// VERB.buildDigestAnswer, with the same request id: u8 state (0: not built yet, 1: built), then a digest of 16 bytes if
// built.
//
// Versions: negotiated by the transport's handshake. This is version 1.
import { ByteReader } from "../../../data/bytes.ts"
import type { LocalStore } from "../../../data/local-store.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { readRange, writeRange } from "../../../data/token.ts"
import type { TokenRange } from "../../../data/topology.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { ClusterMetadata, Liveness } from "../../cluster/cluster-metadata.ts"
import { type CallDeps, Calls } from "../../requests/calls.ts"
import { type Message, VERB } from "../../requests/messages.ts"
import { digestRows } from "../entries/row-walk.ts"

const RESPONSE_TIMEOUT_MS = 5000
const POLL_MS = 100
/** How long a digest is cached. A write to the table invalidates it sooner. */
const DIGEST_KEPT_MS = 10_000

export interface BuildAgreementOptions extends CallDeps {
  readonly store: () => LocalStore
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
}

export class BuildAgreement {
  readonly #options: BuildAgreementOptions
  /** The ranges that this node has built, by view id. Ranges are encoded by `nameOf`. */
  readonly #built = new Map<number, Set<string>>()
  readonly #calls: Calls<Buffer | "pending">
  /**
   * Cached digests by base table and range. Every other replica asks for the same digest, for each view being built.
   */
  readonly #digests = new Map<
    string,
    { readonly changes: number; readonly atMs: number; readonly digest: Promise<Buffer> }
  >()

  constructor(options: BuildAgreementOptions) {
    this.#options = options
    options.router.handle(VERB.buildDigest, (message) => this.#handleRequest(message))
    this.#calls = new Calls(options, VERB.buildDigestAnswer, ({ bytes, at }) => {
      const reader = new ByteReader(bytes, at)
      return reader.uint8("state") === 0 ? "pending" : Buffer.from(reader.bytes(16, "digest"))
    })
  }

  /** Records that this node has built the range, which means that every entry is durable on its view replicas. */
  built(view: number, range: TokenRange): void {
    let ranges = this.#built.get(view)
    if (ranges === undefined) this.#built.set(view, (ranges = new Set()))
    ranges.add(nameOf(range))
  }

  forget(view: number): void {
    this.#built.delete(view)
  }

  /**
   * Waits until `node` has built the range, and resolves with true if it has the same base rows there as this node.
   * Resolves with false if the rows differ, if `node` is down or does not respond, or if `shouldContinue` returns
   * false.
   */
  async hasBuilt(
    node: number,
    view: number,
    base: TableSchema,
    range: TokenRange,
    shouldContinue: () => boolean,
  ): Promise<boolean> {
    const { router, liveness, clock } = this.#options
    while (shouldContinue() && liveness.isAlive(node)) {
      const answer = await this.#calls.call(node, RESPONSE_TIMEOUT_MS, (requestId) => {
        const out = router.begin(VERB.buildDigest, 0, requestId)
        out.uint32(view)
        writeRange(range, out)
      })
      if (answer === null) return false
      if (answer !== "pending") return answer.equals(await this.#digest(base, range))
      await clock.sleep(POLL_MS)
    }
    return false
  }

  async #digest(base: TableSchema, range: TokenRange): Promise<Buffer> {
    const store = this.#options.store()
    const atMs = this.#options.clock.monotonicMs()
    for (const [name, known] of this.#digests) if (atMs - known.atMs > DIGEST_KEPT_MS) this.#digests.delete(name)
    const name = `${base.id} ${nameOf(range)}`
    const changes = store.scrub?.changes(base.id)
    const known = this.#digests.get(name)
    if (known !== undefined && known.changes === changes) return known.digest
    const digest = digestRows(store, base, range)
    if (changes !== undefined) this.#digests.set(name, { changes, atMs, digest })
    return digest
  }

  #handleRequest(message: Message): void {
    const reader = new ByteReader(message.bytes, message.at)
    const viewId = reader.uint32("view")
    const range = readRange(reader)
    const { from, requestId } = message
    const { schema, viewBuilds } = this.#options.metadata.current()
    const view = schema.tableById(viewId)
    const base = view?.view === null || view?.view === undefined ? null : schema.tableById(view.view.baseTable)
    // The built ranges are lost on restart, so also check whether the metadata says that this node has built the whole
    // view.
    const isBuilt =
      this.#built.get(viewId)?.has(nameOf(range)) === true ||
      viewBuilds.get(viewId)?.get(this.#options.router.self) === "SUCCESS"
    if (base === null || !isBuilt) {
      this.#answer(from, requestId, null)
      return
    }
    // If the read fails, send no response. The requester times out and builds the range itself.
    this.#digest(base, range).then(
      (digest) => this.#answer(from, requestId, digest),
      () => undefined,
    )
  }

  #answer(to: number, requestId: number, digest: Buffer | null): void {
    const out = this.#options.router.begin(VERB.buildDigestAnswer, 0, requestId)
    out.uint8(digest === null ? 0 : 1)
    if (digest !== null) out.bytes(digest)
    this.#options.router.send(to)
  }
}

function nameOf(range: TokenRange): string {
  return `${range.start.high}:${range.start.low}:${range.end.high}:${range.end.low}`
}
