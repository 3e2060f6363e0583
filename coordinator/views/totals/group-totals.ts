// The accumulators of one view's groups over some set of rows. Sets can be added and subtracted exactly. Encoded, big-endian:
//
//   u64 omitted, u64 failures, and for each group:
//   u32 size, name, u64 rows, failures (failure-counts.ts), the state of each aggregate (cql/functions/accumulators.ts)
import { type Accumulator, type Sign, readCount, readSized, writeCount } from "../../../cql/functions/accumulators.ts"
import { ByteReader, ByteWriter } from "../../../data/support/bytes.ts"
import { Buffer, assert } from "../../../runtime/pure.ts"
import { CAUSE_BYTES, type FailureCounts, mergeFailures, readFailures, writeFailures } from "./failure-counts.ts"

/** The estimated memory of a total with its map entry, and of each of its states. */
export const TOTAL_BYTES = 170
export const STATE_BYTES = 80
const GROUPS_PER_STEP = 1000

/** A group's key values as they were written, each after a u16 size, as Latin-1. */
export type GroupName = string

export interface Total {
  rows: number
  failures: FailureCounts
  /** A failed expression adds its substitute: null under 'cql', and a placeholder under 'sql'. */
  readonly states: readonly Accumulator[]
  /** The estimated memory use when it was created. */
  readonly bytes: number
}

export function groupName(values: readonly Buffer[], count: number = values.length): GroupName {
  let name = ""
  for (let index = 0; index < count; index++) {
    const value = values[index] as Buffer
    name += String.fromCharCode(value.length >> 8, value.length & 0xff) + value.toString("latin1")
  }
  return name
}

export function groupValues(name: GroupName): Buffer[] {
  const values: Buffer[] = []
  for (const reader = new ByteReader(Buffer.from(name, "latin1")); reader.remaining > 0;)
    values.push(reader.bytes(reader.uint16("size"), "value"))
  return values
}

export function mergeTotal(total: Total, part: Omit<Total, "bytes">, sign: Sign): void {
  total.rows += sign * part.rows
  assert(total.rows >= 0, "a row is subtracted only from a group that it was added to")
  total.failures = mergeFailures(total.failures, part.failures, sign)
  for (let index = 0; index < part.states.length; index++)
    total.states[index]?.merge(part.states[index] as Accumulator, sign)
}

export class GroupTotals {
  readonly groups = new Map<GroupName, Total>()
  /** The rows that the view omits (../entries/omission.ts), and those that failed before their group was known. */
  omitted = 0
  failures = 0
  bytes = 0
  /** The sums that include these totals, and get every change of them. */
  sums: GroupTotals[] = []
  readonly #newStates: () => Accumulator[]
  /** For each snapshot in progress, the records that the changed groups had at its start. */
  #snapshots: Map<GroupName, Buffer | null>[] = []

  constructor(newStates: () => Accumulator[]) {
    this.#newStates = newStates
  }

  /** REQUIRES: rows are subtracted only after they were added. */
  add(name: GroupName, part: Omit<Total, "bytes">, sign: Sign): void {
    let total = this.groups.get(name)
    if (this.#snapshots.length > 0) this.#preserve(name)
    if (total === undefined) {
      let bytes = TOTAL_BYTES + name.length
      for (const state of part.states) bytes += STATE_BYTES + (state.extraBytes ?? 0)
      total = { rows: 0, failures: null, states: this.#newStates(), bytes }
      this.groups.set(name, total)
      this.bytes += bytes
    }
    const causes = total.failures?.size ?? 0
    mergeTotal(total, part, sign)
    this.bytes += CAUSE_BYTES * ((total.failures?.size ?? 0) - causes)
    if (total.rows === 0) {
      assert(total.failures === null, "a group without rows has no failures")
      this.groups.delete(name)
      this.bytes -= total.bytes
    }
    for (const sum of this.sums) sum.add(name, part, sign)
  }

  #preserve(name: GroupName): void {
    for (const before of this.#snapshots) if (!before.has(name)) before.set(name, this.recordOf(name))
  }

  addUngrouped(omitted: number, failures: number): void {
    this.omitted += omitted
    this.failures += failures
    assert(this.omitted >= 0 && this.failures >= 0, "a row without a group is subtracted only after it was added")
    for (const sum of this.sums) sum.addUngrouped(omitted, failures)
  }

  /** Adds the groups of `other` whose names begin with `prefix`. With `isWhole`, that is a whole name. */
  addAll(other: GroupTotals, prefix: GroupName = "", isWhole = false): void {
    this.addUngrouped(other.omitted, other.failures)
    const only = isWhole ? other.groups.get(prefix) : undefined
    if (only !== undefined) this.add(prefix, only, 1)
    if (!isWhole) for (const [name, total] of other.groups) if (name.startsWith(prefix)) this.add(name, total, 1)
  }

  /** Throws CorruptionError. */
  addEncoded(bytes: Buffer, sign: Sign): void {
    const reader = new ByteReader(bytes)
    this.addUngrouped(sign * readCount(reader), sign * readCount(reader))
    while (reader.remaining > 0) {
      const name = readSized(reader).toString("latin1")
      const part = { rows: readCount(reader), failures: readFailures(reader), states: this.#newStates() }
      for (const state of part.states) state.read(reader)
      this.add(name, part, sign)
    }
  }

  /** Encodes one group, if it has rows. The same rows give the same bytes. */
  recordOf(name: GroupName): Buffer | null {
    const total = this.groups.get(name)
    return total === undefined ? null : writeTotal(name, total, new ByteWriter(64)).view()
  }

  encoded(): Buffer {
    const out = this.#head()
    for (const [name, total] of this.groups) writeTotal(name, total, out)
    return out.view()
  }

  /** Returns steps that encode the totals as they are now, while they go on changing. They must be run to their end. */
  snapshot(): Generator<void, Buffer> {
    const before = new Map<GroupName, Buffer | null>()
    this.#snapshots.push(before)
    return this.#encodeSnapshot(before, this.#head())
  }

  *#encodeSnapshot(before: Map<GroupName, Buffer | null>, out: ByteWriter): Generator<void, Buffer> {
    let count = 0
    for (const name of Array.from(this.groups.keys())) {
      if (before.has(name)) continue
      writeTotal(name, this.groups.get(name) as Total, out)
      before.set(name, null)
      if (++count % GROUPS_PER_STEP === 0) yield
    }
    this.#snapshots = this.#snapshots.filter((each) => each !== before)
    for (const record of before.values()) if (record !== null) out.bytes(record)
    return out.view()
  }

  #head(): ByteWriter {
    const out = new ByteWriter(256)
    writeCount(this.omitted, out)
    writeCount(this.failures, out)
    return out
  }
}

function writeTotal(name: GroupName, { rows, failures, states }: Total, out: ByteWriter): ByteWriter {
  out.uint32(name.length)
  const at = out.grow(name.length)
  // Most names are too short for a native call to pay.
  for (let index = 0; index < name.length; index++) out.buffer[at + index] = name.charCodeAt(index)
  writeCount(rows, out)
  writeFailures(failures, out)
  for (const state of states) state.write(out)
  return out
}
