// Entries that hold only what a write added to a large row, with the row's context (docs/internals/views.md, 4.4). An owner that
// has acknowledged all earlier versions of an obligation is sent these, and the base row is not read.
//
// They are in memory alone, and may be dropped at any time: the whole entry is sent then.
import { ByteReader } from "../../../data/bytes.ts"
import { mutationKey, visitMutation } from "../../../data/mutation.ts"
import type { Row } from "../../../data/row.ts"
import { decodeRow } from "../../../data/row-format.ts"
import type { Epoch, TableSchema } from "../../../data/schema.ts"
import { mergeEntries } from "../../../data/view-entry.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { Obligation } from "./outbox-obligation.ts"
import type { TargetQueue } from "./target-queue.ts"
import { mutationOf } from "../entries/entry-mutation.ts"

const MAX_BYTES = 16 << 20
const MAX_RUN_BYTES = 512 << 10
/** The memory that an entry takes beside its bytes. */
const ENTRY_OVERHEAD_BYTES = 200

/** The latest versions of an obligation, all of which are additions. */
interface Run {
  /** A truncation or another schema makes the entries void. */
  readonly epoch: Epoch
  /** The version before the run; 0: every owner had acknowledged all that came before. */
  readonly after: number
  /** Mutations, by ascending version. */
  readonly entries: { readonly version: number; readonly mutation: Buffer }[]
  bytes: number
}

export class PartialEntries {
  /** By the record of their obligation, between the derivation of a write and its log append. */
  readonly #derived = new Map<string, Buffer>()
  #derivedBytes = 0
  readonly #runs = new Map<Obligation, Run>()
  #bytes = 0

  /** The mutation is copied. */
  derived(record: Buffer, mutation: Buffer): void {
    // Writes that fail after their derivation leave theirs behind.
    if (this.#derived.size === 0 || this.#derivedBytes > MAX_BYTES) {
      this.#derived.clear()
      this.#derivedBytes = 0
    }
    this.#derived.set(record.toString("latin1"), Buffer.from(mutation))
    this.#derivedBytes += record.length + mutation.length + ENTRY_OVERHEAD_BYTES
  }

  /** Removes the entry that was derived with this record; null: there is none. */
  take(record: Buffer): Buffer | null {
    if (this.#derived.size === 0) return null
    const name = record.toString("latin1")
    const mutation = this.#derived.get(name) ?? null
    this.#derived.delete(name)
    return mutation
  }

  /** The obligation's current version is an addition. `before`: its previous version, 0 if it is new. */
  add(obligation: Obligation, before: number, mutation: Buffer, epoch: Epoch): void {
    const known = this.#runs.get(obligation)
    const bytes = mutation.length + ENTRY_OVERHEAD_BYTES
    if (known !== undefined && (known.epoch !== epoch || known.bytes > MAX_RUN_BYTES)) this.forget(obligation)
    if (this.#bytes + bytes > MAX_BYTES) return this.forget(obligation)
    const run = this.#runs.get(obligation) ?? { epoch, after: before, entries: [], bytes: 0 }
    this.#runs.set(obligation, run)
    run.entries.push({ version: obligation.version, mutation })
    run.bytes += bytes
    this.#bytes += bytes
  }

  /** The obligation has ended, or has a version that is no addition. */
  forget(obligation: Obligation): void {
    if (this.#runs.size === 0) return
    this.#bytes -= this.#runs.get(obligation)?.bytes ?? 0
    this.#runs.delete(obligation)
  }

  /** One mutation with all that these owners lack; null: they need the whole entry. REQUIRES: it is owed to them. */
  build(obligation: Obligation, owners: readonly TargetQueue[], view: TableSchema, epoch: Epoch): Buffer | null {
    const run = this.#runs.size === 0 ? undefined : this.#runs.get(obligation)
    if (run === undefined || run.epoch !== epoch) return null
    const known = owners.reduce((least, { target }) => Math.min(least, obligation.versionAt(target)), Infinity)
    if (known < run.after) return null
    this.#dropBelow(run, obligation.oldestUntold)
    const mutations = run.entries.slice(run.entries.findLastIndex(({ version }) => version <= known) + 1)
    const [first] = mutations
    if (first === undefined || mutations.length === 1) return first?.mutation ?? null
    const merged = mergeEntries(
      view,
      mutations.map(({ mutation }) => rowOf(mutation)),
    )
    return mutationOf({ view, key: Buffer.from(mutationKey(first.mutation)) }, merged)
  }

  #dropBelow(run: Run, version: number): void {
    const count = run.entries.findIndex((entry) => entry.version >= version)
    for (const { mutation } of run.entries.splice(0, Math.max(count, 0))) {
      run.bytes -= mutation.length + ENTRY_OVERHEAD_BYTES
      this.#bytes -= mutation.length + ENTRY_OVERHEAD_BYTES
    }
  }
}

function rowOf(mutation: Buffer): Row {
  const rows: Row[] = []
  visitMutation(new ByteReader(mutation), {
    update: () => undefined,
    item: (bytes, from) => void rows.push(decodeRow(new ByteReader(bytes, from))),
  })
  return rows[0] as Row
}
