// The entries that one node has of the metadata log, in memory. What lies before them is in the metadata state that they begin at.
import { assert } from "../../runtime/pure.ts"

/** Where the entries begin: right after the one at `index`, of which only this is known. */
export interface LogStart {
  readonly index: number
  readonly term: number
  /** Who votes, as of `index`. */
  readonly voters: readonly number[]
}

export interface LogEntry<Data> {
  /** From 1, without gaps. */
  readonly index: number
  readonly term: number
  /** Who votes from this entry on, committed or not; null: as before. */
  readonly voters: readonly number[] | null
  /** Null: the entry changes nothing else. */
  readonly data: Data | null
  /** On a leader's first entry: a random id, never 0 (metadata/history.ts). Older releases leave it out. */
  readonly timeline?: number
  /** The leader was not elected: an operator forced a recovery, and gave these nodes up. */
  readonly forcedWithout?: readonly number[]
}

export class RaftLog<Data> {
  #start: LogStart
  #entries: LogEntry<Data>[]
  /** Those of them that change who votes: every heartbeat asks. */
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
  /** Of the last entry that changed who votes; where the log starts when it has none. */
  get votersIndex(): number {
    return this.#voterChanges.at(-1)?.index ?? this.#start.index
  }

  /** Who voted when the entry at `index` had been appended. REQUIRES: it is not before the start. */
  votersAt(index: number): readonly number[] {
    return this.#voterChanges.findLast((entry) => entry.index <= index)?.voters ?? this.#start.voters
  }

  /** Null before the start and behind the end. */
  termAt(index: number): number | null {
    return index === this.#start.index ? this.#start.term : (this.get(index)?.term ?? null)
  }
  get(index: number): LogEntry<Data> | null {
    return this.#entries[index - this.#start.index - 1] ?? null
  }
  /** Up to `count` entries from `index` on. REQUIRES: it is behind the start. */
  from(index: number, count = Infinity): LogEntry<Data>[] {
    const first = index - this.#start.index - 1
    assert(first >= 0, "entries before the start are not known")
    return this.#entries.slice(first, first + count)
  }

  append(entry: LogEntry<Data>): void {
    assert(
      entry.index === this.lastIndex + 1 && entry.term >= this.lastTerm,
      "entries follow each other, and terms never fall",
    )
    this.#entries.push(entry)
    if (entry.voters !== null) this.#voterChanges.push(entry)
  }
  /** Forgets the entry at `index` and all after it. */
  cutFrom(index: number): void {
    assert(index > this.#start.index, "only entries can be cut off")
    this.#entries.length = Math.min(this.#entries.length, index - this.#start.index - 1)
    this.#voterChanges = this.#voterChanges.filter((entry) => entry.index < index)
  }
  /** Forgets the entries up to `index`: the metadata state has them. */
  startAt(index: number): void {
    const term = this.termAt(index)
    assert(term !== null, "a log starts at an entry that it has")
    const voters = this.votersAt(index)
    this.#entries = this.from(index + 1)
    this.#voterChanges = this.#voterChanges.filter((entry) => entry.index > index)
    this.#start = { index, term, voters }
  }
  /** Forgets everything: a metadata state has come that is not among the entries. */
  reset(start: LogStart): void {
    this.#start = start
    this.#entries = []
    this.#voterChanges = []
  }
}
