// Encodes the pages of a subscription (docs/views/live-queries.md). A page is `[reset] delete* upsert* progress`.
//
// The paging state describes the client's copy after the page. It names no node or session, because drivers retry pages
// and change coordinators:
//
//   u8  0x53   distinguishes it from the state of a SELECT
//   u8  1      version
//   16         MD5 of the query's result metadata id, the key (as JSON) and the rows
//
// A state of another version matches no result, so its client gets a reset.
//
// Drawback: a coordinator that never saw the client's copy must send the whole result.
import { ByteWriter } from "../../data/support/bytes.ts"
import { encodeValue } from "../../data/types/type-operations.ts"
import { Buffer, md5, md5Text } from "../../runtime/pure.ts"
import { invalidPagingState } from "../select/run/paging-state.ts"
import type { ColumnSpecification } from "../metadata.ts"
import type { Subscription } from "../plan.ts"
import { jsonName, jsonText } from "../values/value-text.ts"
import { type KeyedRow, rowEdits } from "./row-edits.ts"

export interface ChangePage {
  readonly count: number
  readonly rows: Buffer
}

const STATE_MARKER = 0x53
const STATE_VERSION = 1
/** Longer keys are hashed, because V8 hashes very long strings by their length alone. */
const MAX_PLAIN_KEY_BYTES = 1024
/** Only JSON can reach this, because it repeats the names of the columns in every row. */
const MAX_PAGE_BYTES = 64 << 20
const OP = {
  reset: Buffer.from("reset"),
  delete: Buffer.from("delete"),
  upsert: Buffer.from("upsert"),
  progress: Buffer.from("progress"),
}
const progressPages = new WeakMap<Subscription, ChangePage>()

/** Returns the paging state of a client that has these rows of the query, as a latin1 string. */
export function stateOf({ selected, key, isKeyUnique }: Subscription, rows: Buffer): string {
  const digest = md5(selected.id, JSON.stringify(isKeyUnique ? key : null), rows)
  return String.fromCharCode(STATE_MARKER, STATE_VERSION) + digest.toString("latin1")
}

/** Converts a request's paging state to the form of `stateOf`. Throws InvalidRequestError. */
export function receivedState(pagingState: Buffer | null): string | null {
  if (pagingState === null) return null
  if (pagingState[0] !== STATE_MARKER) throw invalidPagingState()
  return pagingState.toString("latin1")
}

/** Returns the page that reports no change. */
export function progressPage(subscription: Subscription): ChangePage {
  let page = progressPages.get(subscription)
  if (page === undefined) {
    page = changePage(subscription, Buffer.alloc(0), Buffer.alloc(0))
    progressPages.set(subscription, page)
  }
  return page
}

/**
 * Returns the page that turns the rows `before` into `after`. If `before` is null, it replaces any copy. Throws
 * TooLargeError.
 */
export function changePage(subscription: Subscription, before: Buffer | null, after: Buffer): ChangePage {
  const out = new ByteWriter(256, MAX_PAGE_BYTES)
  const rows = keyedRows(subscription, after)
  const difference = before === null ? null : rowEdits(keyedRows(subscription, before), rows)
  if (difference === null) writeMarker(subscription, OP.reset, keyNames(subscription), out)
  const edits = difference ?? rows.map(({ bytes }, to) => ({ row: bytes, from: null, to }))
  for (const { row, from, to } of edits) {
    writeValue(to === null ? OP.delete : OP.upsert, out)
    if (subscription.isJson) writeValue(jsonOf(subscription, row), out)
    else out.bytes(row)
    for (const index of [from, to]) {
      out.int32(index === null ? -1 : 4)
      if (index !== null) out.int32(index)
    }
    writeValue(null, out)
  }
  writeMarker(subscription, OP.progress, null, out)
  return { count: edits.length + (difference === null ? 2 : 1), rows: out.view() }
}

/** Splits a result into rows. Rows with equal keys, which masks can cause, are told apart by their order. */
function keyedRows({ selected, key }: Subscription, result: Buffer): KeyedRow[] {
  const rows: KeyedRow[] = []
  const counts = new Map<string, number>()
  for (let at = 0; at < result.length;) {
    const starts = [at]
    for (let left = selected.columns.length; left > 0; left--) {
      at += 4 + Math.max(result.readInt32BE(at), 0)
      starts.push(at)
    }
    const text = key.map((column) => result.toString("latin1", starts[column], starts[column + 1])).join("")
    const name = text.length > MAX_PLAIN_KEY_BYTES ? md5Text(text) : text
    const count = counts.get(name) ?? 0
    counts.set(name, count + 1)
    rows.push({ key: `${count} ${name}`, bytes: result.subarray(starts[0], at) })
  }
  return rows
}

function keyNames({ metadata, selected, key, isKeyUnique }: Subscription): Uint8Array | null {
  const names = key.map((index) => (selected.columns[index] as ColumnSpecification).name)
  return isKeyUnique ? encodeValue((metadata.columns.at(-1) as ColumnSpecification).type, names) : null
}

function jsonOf({ selected }: Subscription, row: Buffer): Buffer {
  let at = 0
  const members = selected.columns.map(({ name, type }) => {
    const size = row.readInt32BE(at)
    at += 4 + Math.max(size, 0)
    return `${jsonName(name)}: ${jsonText(type, size < 0 ? null : row.subarray(at - size, at))}`
  })
  return Buffer.from(`{${members.join(", ")}}`)
}

/** Writes a row that is null between `op` and `op_key`. */
function writeMarker({ metadata }: Subscription, op: Buffer, key: Uint8Array | null, out: ByteWriter): void {
  writeValue(op, out)
  for (let left = metadata.columns.length - 2; left > 0; left--) writeValue(null, out)
  writeValue(key, out)
}

function writeValue(value: Uint8Array | null, out: ByteWriter): void {
  out.int32(value?.length ?? -1)
  if (value !== null) out.bytes(value)
}
