// Tracks whether the data that a query last read may have changed (watches.ts). One watch serves all runs of the query,
// one at a time: `begin`, `add` before each read, and `end`.
import type { ReadCommand } from "../../data/read-command.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { Token } from "../../data/topology.ts"

/** What a watch needs from its node. */
export interface WatchRegistry {
  /** A run that reads more partitions than this watches the tables of the further ones as a whole. */
  readonly maxPartitions: number
  /** Adds the watch to a target that covers the partition, or the table if `token` is null. Returns the target's id. */
  acquire(watch: QueryWatch, table: TableSchema, token: Token | null): number
  release(watch: QueryWatch, id: number): void
}

export class QueryWatch {
  readonly #registry: WatchRegistry
  readonly #onStale: () => void
  /** The ids of all targets that the watch holds, and of those that the latest run has read. */
  readonly #held = new Set<number>()
  readonly #read = new Set<number>()
  #state: "fresh" | "stale" | "announced" | "closed" = "announced"

  constructor(registry: WatchRegistry, onStale: () => void) {
    this.#registry = registry
    this.#onStale = onStale
  }

  /** True before the first run, and once anything that was added may have changed since `begin`. */
  get isStale(): boolean {
    return this.#state !== "fresh"
  }

  begin(): void {
    if (this.#state === "closed") return
    this.#state = "fresh"
    this.#read.clear()
  }

  /** Watches what the command reads. REQUIRES: the read has not started yet. */
  add({ table, target, lookups }: Pick<ReadCommand, "table" | "target" | "lookups">): void {
    if (this.#state === "closed") return
    const isNarrow = target.kind === "partition" && this.#read.size < this.#registry.maxPartitions
    const id = this.#registry.acquire(this, table, isNarrow ? target.token : null)
    this.#held.add(id)
    this.#read.add(id)
    for (const lookup of lookups ?? []) this.add(lookup)
  }

  /** Stops watching what only earlier runs have read. */
  end(): void {
    for (const id of this.#held) {
      if (this.#read.has(id)) continue
      this.#held.delete(id)
      this.#registry.release(this, id)
    }
  }

  close(): void {
    this.#state = "closed"
    this.#read.clear()
    this.end()
  }

  /** For the registry: makes the watch stale. Returns true if it was fresh, and `announce` must then follow. */
  invalidate(): boolean {
    if (this.#state !== "fresh") return false
    this.#state = "stale"
    return true
  }

  /** For the registry: calls the owner, unless it has meanwhile begun another run or closed the watch. */
  announce(): void {
    if (this.#state !== "stale") return
    this.#state = "announced"
    this.#onStale()
  }
}
