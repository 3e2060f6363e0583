// Finds the view keys at which base rows have entries, for a refresh (row-refresh.ts). A view has no index by base key,
// so every view replica scans its own entries. It returns the keys of those entries whose base row has the requester as
// its primary replica.
//
// The request, SCRUB_REQUEST.locate, is a `LocateRequest` as JSON. The requester repeats it under one ticket (the
// scan's id) until the scan has ended. The response is big-endian:
//
//   0   u8   state                                 see STATE
//   1   { u32 size, key, u32 size, clustering }    for each entry, to the end
import { shownFullName } from "../../../data/schema/logical-schema.ts"
import { ByteWriter } from "../../../data/support/bytes.ts"
import type { LocalStore } from "../../../data/store/local-store.ts"
import type { Epoch, TableId, TableSchema } from "../../../data/schema/schema.ts"
import { rangeContains } from "../../../data/ring/token.ts"
import type { TokenRange } from "../../../data/ring/topology.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { ClusterMetadata, Snapshot } from "../../cluster/cluster-metadata.ts"
import { scopeOwnersOf } from "../../cluster/range-ownership.ts"
import { replicatedRanges } from "../state/range-job.ts"
import { NotAgreedError } from "../scrub/agreed-row.ts"
import { DirtyTokens, type SentTokens } from "./dirty-tokens.ts"
import { EntryKeyScan, type KeyPage, copyKeys, readEntryKeys } from "./entry-key-scan.ts"
import type { EntryKey, EntryScrub } from "../scrub/entry-scrub.ts"
import { SCRUB_REQUEST, type ScrubMessages } from "../../requests/scrub-messages.ts"
import { baseTableOf } from "../state/view-state.ts"

const REQUEST_TIMEOUT_MS = 30_000
/** A scan that is not continued within this time is dropped. */
const FORGET_MS = 600_000
/** The state of a scan. `unknown` means that the replica has dropped the scan or has different metadata. */
const STATE = { more: 0, ended: 1, unknown: 2 } as const

/**
 * One step of a scan. Serialized as JSON; property names are part of the format. `skipsMasks` leaves out retractions,
 * which are entries that only record that the row is not at their key. `isWitnessed` is false for them.
 */
interface LocateRequest extends SentTokens {
  readonly ticket: string
  /** The sequence number of the request within its ticket, starting at 0. */
  readonly step: number
  readonly requester: number
  readonly view: TableId
  readonly ringEpoch: Epoch
  /** Restricts the base rows, as `buckets` and `tokens` do. Only the first step carries `tokens`. */
  readonly range: TokenRange
  readonly skipsMasks: boolean
}

interface Scan {
  readonly dirty: DirtyTokens
  keys: EntryKeyScan
  nextPage: number
  nextStep: number
  askedMs: number
}

export interface LocatorOptions {
  readonly self: number
  readonly incarnation: number
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  readonly store: () => LocalStore
  readonly messages: ScrubMessages
  /** The number of entries scanned for one response. */
  readonly stepEntries: number
  readonly entries: Pick<EntryScrub, "heldOf" | "isHeld">
}

export interface LocateParams {
  readonly dirty: DirtyTokens
  readonly skipsRetractions: boolean
  /** The token range of the wanted base rows. */
  readonly range: TokenRange
  readonly found: (entryKey: EntryKey) => void
  /** Called after each step. Resolving with false stops the scan. */
  readonly pause: () => Promise<boolean>
}

export class EntryLocator {
  readonly #options: LocatorOptions
  readonly #scans = new Map<string, Scan>()
  #latestKeys: EntryKeyScan | null = null
  #lastTicket = 0

  constructor(options: LocatorOptions) {
    this.#options = options
    options.messages.answer(SCRUB_REQUEST.locate, (payload) =>
      this.#answer(JSON.parse(payload.toString()) as LocateRequest),
    )
  }

  /**
   * Scans the view on all of its replicas. Resolves with false if `pause` stopped it. Rejects with NotAgreedError if a
   * replica does not respond.
   */
  async locate(view: TableSchema, params: LocateParams): Promise<boolean> {
    const { self, incarnation, metadata, messages } = this.#options
    const snapshot = metadata.current()
    const ticket = `${self} ${incarnation} ${++this.#lastTicket}`
    const { buckets, ...listed } = params.dirty.sent
    const { skipsRetractions, range } = params
    const common = {
      ticket,
      requester: self,
      view: view.id,
      ringEpoch: snapshot.ringEpoch,
      buckets,
      range,
      skipsMasks: skipsRetractions,
    }
    let owners = scopeOwnersOf(snapshot, view)
    for (let step = 0; owners.length > 0; step++) {
      const payload = Buffer.from(
        JSON.stringify({ ...common, step, ...(step === 0 && listed) } satisfies LocateRequest),
      )
      const ask = (owner: number) => messages.ask(owner, SCRUB_REQUEST.locate, payload, REQUEST_TIMEOUT_MS)
      const answers = await Promise.all(owners.map(ask))
      for (const [index, answer] of answers.entries()) {
        if (answer === null || answer.payload[0] === STATE.unknown) {
          throw new NotAgreedError(`a replica of ${shownFullName(view)} did not list its entries`)
        }
        // Replicas of the same ranges usually send the same list.
        const isRepeated = answers.slice(0, index).some((other) => other?.payload.equals(answer.payload))
        if (!isRepeated) for (const entryKey of readEntryKeys(view, answer.payload.subarray(1))) params.found(entryKey)
      }
      owners = owners.filter((_, index) => answers[index]?.payload[0] === STATE.more)
      if (!(await params.pause())) return false
    }
    return true
  }

  async #answer(request: LocateRequest): Promise<Buffer> {
    const snapshot = this.#options.metadata.current()
    const view = snapshot.schema.tableById(request.view)
    const base = view === null ? null : baseTableOf(snapshot, view)
    if (view === null || base === null || snapshot.ringEpoch !== request.ringEpoch) return Buffer.from([STATE.unknown])
    const scan = this.#scanOf(request, () => this.#keysOf(snapshot, base, view))
    if (scan === null) return Buffer.from([STATE.unknown])
    let reading = scan.keys.page(scan.nextPage++)
    if (reading === null) {
      // The requester has fallen too far behind the others, and starts over. It ignores keys that it already has.
      scan.keys = this.#keysOf(snapshot, base, view)
      scan.nextPage = 1
      reading = scan.keys.page(0) as Promise<KeyPage>
    }
    const page = await reading
    if (page.isLast) this.#scans.delete(request.ticket)
    const out = new ByteWriter()
    out.uint8(page.isLast ? STATE.ended : STATE.more)
    copyKeys(page, out, (high, low, isRetraction) => {
      if (isRetraction && request.skipsMasks) return false
      return (
        rangeContains(request.range, high, low) &&
        scan.dirty.has(high) &&
        snapshot.scopeOf(view).placement(base.keyspace, high, low).read[0] === request.requester
      )
    })
    return out.take()
  }

  /** Joins the latest scan of the view's keys if possible, and otherwise starts one. */
  #keysOf(snapshot: Snapshot, base: TableSchema, view: TableSchema): EntryKeyScan {
    const { self, store, stepEntries, entries } = this.#options
    const isHeld = (entryKey: EntryKey): boolean => entries.isHeld(entryKey)
    const version = `${view.id} ${snapshot.ringEpoch} ${entries.heldOf(view.id)} ${store().scrub.changes(view.id)}`
    if (this.#latestKeys?.mayJoin(version) === true) return this.#latestKeys
    const ranges = replicatedRanges(snapshot, view.keyspace, self)
    const cursors = ranges.map((range) => store().cursor(view.id, range))
    return (this.#latestKeys = new EntryKeyScan({ base, view, version, cursors, stepEntries, isHeld }))
  }

  /** Starts or continues the ticket's scan. Returns null if the request is not the next step of a scan known here. */
  #scanOf({ ticket, step, buckets, tokens }: LocateRequest, open: () => EntryKeyScan): Scan | null {
    const askedMs = this.#options.clock.monotonicMs()
    for (const [name, scan] of this.#scans) if (askedMs - scan.askedMs > FORGET_MS) this.#scans.delete(name)
    if (step === 0 && !this.#scans.has(ticket))
      this.#scans.set(ticket, {
        dirty: new DirtyTokens(BigInt(buckets), tokens),
        keys: open(),
        nextPage: 0,
        nextStep: 0,
        askedMs,
      })
    const scan = this.#scans.get(ticket)
    if (scan?.nextStep !== step) return null
    scan.nextStep++
    scan.askedMs = askedMs
    return scan
  }
}
