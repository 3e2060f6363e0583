// One node's Raft log in memory. Entries before its start have been compacted into the metadata state.
import { assert } from "../../runtime/pure.ts"

/**
 * The last compacted entry; the log's entries begin right after it. Serialized as JSON; property names are part of the
 * format.
 */
export interface LogStart {
  readonly index: number
  readonly term: number
  /** The voters as of `index`. */
  readonly voters: readonly number[]
}

/** An entry of the Raft log. Serialized as JSON, on disk and between nodes; property names are part of the format. */
export interface LogEntry<Data> {
  /** Indexes start at 1 and have no gaps. */
  readonly index: number
  readonly term: number
  /**
   * The new voters, effective as soon as the entry is appended, even before it is committed. Null if they do not
   * change.
   */
  readonly voters: readonly number[] | null
  /** The payload, or null for an entry without one, such as a leader's first entry or a change of voters. */
  readonly data: Data | null
  /**
   * On a leader's first entry: a random id, never 0, by which nodes detect that their logs have diverged
   * (metadata/history.ts). A stored entry may lack it.
   */
  readonly timeline?: number
  /**
   * Set if the leader was not elected but forced by an operator's recovery. It lists the nodes that were declared lost.
   */
  readonly forcedWithout?: readonly number[]
}

export class RaftLog<Data> {
  #start: LogStart
  #entries: LogEntry<Data>[]
  /** The entries that change the voters. They are kept separately because every heartbeat looks up the voters. */
  #voterChanges: LogEntry<Data>[] = []

  /** REQUIRES: `entries` follow `start` without gaps. */
  constructor(start: LogStart, entries: readonly LogEntry<Data>[]) {
    this.#start = start
    this.#entries = []
    for (const entry of entries) this.append(entry)
  }

  get start(): LogStart {
    return this.#start
  }
  get lastIndex(): number {
    return this.#start.index + this.#entries.length
  }
  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#start.term
  }
  get voters(): readonly number[] {
    return this.#voterChanges.at(-1)?.voters ?? this.#start.voters
  }
  /** The index of the last entry that changed the voters, or the log's start if there is none. */
  get votersIndex(): number {
    return this.#voterChanges.at(-1)?.index ?? this.#start.index
  }

  /**
   * Returns the voters in effect after the entry at `index` was appended. REQUIRES: `index` is not before the start.
   */
  votersAt(index: number): readonly number[] {
    return this.#voterChanges.findLast((entry) => entry.index <= index)?.voters ?? this.#start.voters
  }

  /** Returns the term of the entry at `index`, or null if that is before the start or after the end. */
  termAt(index: number): number | null {
    return index === this.#start.index ? this.#start.term : (this.get(index)?.term ?? null)
  }
  get(index: number): LogEntry<Data> | null {
    return this.#entries[index - this.#start.index - 1] ?? null
  }
  /** Returns up to `count` entries, beginning at `index`. REQUIRES: `index` is after the start. */
  from(index: number, count = Infinity): LogEntry<Data>[] {
    const first = index - this.#start.index - 1
    assert(first >= 0, "entries before the start are not known")
    return this.#entries.slice(first, first + count)
  }

  append(entry: LogEntry<Data>): void {
    assert(
      entry.index === this.lastIndex + 1 && entry.term >= this.lastTerm,
      "entries are consecutive, and terms never decrease",
    )
    this.#entries.push(entry)
    if (entry.voters !== null) this.#voterChanges.push(entry)
  }
  /** Removes the entry at `index` and all later ones. */
  cutFrom(index: number): void {
    assert(index > this.#start.index, "only existing entries can be truncated")
    this.#entries.length = Math.min(this.#entries.length, index - this.#start.index - 1)
    this.#voterChanges = this.#voterChanges.filter((entry) => entry.index < index)
  }
  /** Compacts the log: removes the entries up to and including `index`, which the saved metadata state covers. */
  startAt(index: number): void {
    const term = this.termAt(index)
    assert(term !== null, "a log starts at an entry that it has")
    const voters = this.votersAt(index)
    this.#entries = this.from(index + 1)
    this.#voterChanges = this.#voterChanges.filter((entry) => entry.index > index)
    this.#start = { index, term, voters }
  }
  /** Removes all entries. Used when an installed metadata state does not end at an entry of this log. */
  reset(start: LogStart): void {
    this.#start = start
    this.#entries = []
    this.#voterChanges = []
  }
}
