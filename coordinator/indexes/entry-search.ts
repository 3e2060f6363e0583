// The first phase of an index read: reads the matching entries, each of which maps an indexed value (a term) to a base
// row. They are stored in a hidden table, which CQL cannot name and whose partitions (shards) each cover one slice of
// the ring. The search runs either locally or on several replicas. With several replicas, the result is the union of
// their live entries.
import type { Consistency, RequestError } from "../../cql/errors.ts"
import { ReadTimeoutError, UnavailableError } from "../../cql/errors.ts"
import {
  type EntryPosition,
  decodeEntry,
  encodeEntry,
  shardKey,
  shardOf,
  shardRange,
  shardToken,
} from "../../data/index-table.ts"
import type { RowSink } from "../../data/local-store.ts"
import {
  type ClusteringSlice,
  type IndexSearch,
  NO_LIMIT,
  type ReadCommand,
  type ReadClauses,
} from "../../data/read-command.ts"
import { clusteringEnd, clusteringStart } from "../../data/row-format.ts"
import type { Placement, Token, TokenRange } from "../../data/topology.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { caughtUpOr } from "../requests/catch-up.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import type { Trace } from "../requests/trace.ts"
import type { Exchanges } from "../reads/exchanges.ts"
import type { ReadExchange } from "../reads/read-exchange.ts"
import { type MergeResult, mergeResponses } from "../reads/read-merge.ts"
import { chooseReplicas } from "../reads/read-replicas.ts"
import type { ReplicaLatency } from "../reads/replica-latency.ts"
import { type ResponsePartition, readResponse } from "../reads/response-reader.ts"

const NO_BYTES = Buffer.alloc(0)

export interface EntrySearchDeps {
  readonly deps: CoordinatorDeps
  readonly view: ClusterView
  readonly exchanges: Exchanges
  readonly latency: ReplicaLatency
}

export interface EntryQuery extends ReadClauses {
  readonly search: IndexSearch
  readonly nowSeconds: number
  readonly consistency: Consistency
  /** The replicas whose entries are searched. */
  readonly placement: Placement
  /** Whether this node's entries alone satisfy the consistency level. */
  readonly isLocal: boolean
  /** The partitions (shards) of the index's hidden table to read. */
  readonly target: ReadCommand["target"]
  readonly slices: readonly ClusteringSlice[]
  readonly after: ReadCommand["after"]
  /** The entry limit of the first round. It doubles with each further round, up to `indexCommandEntries`. */
  readonly batch: number
  readonly trace: Trace | null
}

/** The entries that one round found, and the position at which the next round resumes (null at the end). */
export interface Round {
  readonly positions: EntryPosition[]
  readonly after: ReadCommand["after"]
}

/** Token ownership changed during the search. The caller must fall back to reading the base table. */
export class EntriesMovedError extends Error {
  override readonly name = "EntriesMovedError"
  /** The error to return to the client if the caller cannot fall back. */
  readonly clientError: RequestError
  constructor(clientError: RequestError) {
    super(clientError.message)
    this.clientError = clientError
  }
}

export class EntrySearch {
  readonly #parts: EntrySearchDeps

  constructor(parts: EntrySearchDeps) {
    this.#parts = parts
  }

  /**
   * The target and start position of a search for one term in a token range. REQUIRES: the range does not wrap around.
   */
  startOf(term: Uint8Array, range: TokenRange): Pick<EntryQuery, "target" | "after"> {
    const shard = shardOf(range.start)
    const after = {
      token: shardToken(shard),
      key: shardKey(shard),
      clustering: encodeEntry(term, range.start, NO_BYTES, NO_BYTES),
    }
    return { target: { kind: "range", range: shardRange(range) }, after }
  }

  /**
   * Yields the live entries round by round, in the hidden table's order. Rejects with a RequestError, or with
   * EntriesMovedError if token ownership changes.
   */
  async *search(query: EntryQuery): AsyncGenerator<Round, void> {
    const { indexCommandEntries } = this.#parts.deps.sizes
    let after = query.after
    let limit = Math.min(query.batch, indexCommandEntries)
    do {
      // If ownership has changed since the read began, the former owners may already have cleaned up the range.
      if (
        this.#parts.view.snapshot().placement(query.search.index.table.keyspace, 0, 0).since !== query.placement.since
      ) {
        throw new EntriesMovedError(new ReadTimeoutError(query.consistency, 1, 1, false))
      }
      const command: ReadCommand = {
        table: query.search.index.table,
        nowSeconds: query.nowSeconds,
        deadlineMs: query.deadlineMs,
        bypassesCache: query.bypassesCache,
        target: query.target,
        slices: query.slices,
        reversed: false,
        limit,
        perPartitionLimit: NO_LIMIT,
        after,
      }
      const round: Round = await this.#parts.deps.router.tracing.run(query.trace, () =>
        query.isLocal ? this.#readHere(command) : this.#readReplicas(command, query),
      )
      yield round
      after = round.after
      limit = Math.min(2 * limit, indexCommandEntries)
    } while (after !== null)
  }

  async #readHere(command: ReadCommand): Promise<Round> {
    const sink = new EntrySink(command.limit, this.#parts.deps.sizes.indexSortedBytes)
    await this.#parts.deps.store.read(command, sink)
    return { positions: sink.positions, after: sink.after }
  }

  async #readReplicas(command: ReadCommand, { consistency, placement }: EntryQuery): Promise<Round> {
    const { view, latency, deps, exchanges } = this.#parts
    const { epoch } = view.snapshot()
    const replicas = chooseReplicas(view, latency, command.table.keyspace, placement.read, consistency)
    if (replicas instanceof UnavailableError) throw replicas
    const { exchange, error } = await new Promise<{ exchange: ReadExchange; error: RequestError | null }>((resolve) => {
      exchanges.start(command, consistency, replicas, false, {
        exchanged: (done, failed) => resolve({ exchange: done, error: failed }),
      })
    })
    if (error !== null) {
      if (exchange.staleEpoch <= epoch) throw error
      // A replica has newer metadata. Catch up, and abandon the search, since the entries may have other owners.
      await caughtUpOr(deps, exchange.staleEpoch, error)
      throw new EntriesMovedError(error)
    }
    const answers = exchange.answers.map(({ node, bytes }) => ({
      node,
      partitions: readResponse(bytes).map(withoutDead),
    }))
    return roundOf(mergeResponses(command, answers))
  }
}

/**
 * Drops deleted entries before the merge. Each replica deletes the entries that are stale for its own copy of the row
 * (index-sweeper.ts), so a deletion on one replica must not shadow another replica's entry.
 */
function withoutDead(partition: ResponsePartition): ResponsePartition {
  return { ...partition, rows: partition.rows.filter(({ live }) => live) }
}

function roundOf({ partitions, isCut, cutAt }: MergeResult): Round {
  const positions = partitions.flatMap(({ rows }) =>
    rows.filter(({ live }) => live).map(({ row }) => decodeEntry(row.clustering)),
  )
  const last = partitions.at(-1)
  // An index has no range tombstones, so a result that was cut short always ends at an entry.
  const clustering = cutAt?.prefix ?? null
  return { positions, after: isCut && last !== undefined ? { token: last.token, key: last.key, clustering } : null }
}

/** Collects the live entries of one read. */
class EntrySink implements RowSink {
  readonly positions: EntryPosition[] = []
  readonly #limit: number
  #bytesLeft: number
  #token: Token = { high: 0, low: 0 }
  #key: Uint8Array = NO_BYTES
  #last: Buffer = NO_BYTES

  constructor(limit: number, maxBytes: number) {
    this.#bytesLeft = maxBytes
    this.#limit = limit
  }

  /** The position at which to resume if the row or byte limit was reached, otherwise null. */
  get after(): ReadCommand["after"] {
    if (this.positions.length < this.#limit && this.#bytesLeft > 0) return null
    return { token: this.#token, key: this.#key, clustering: this.#last }
  }

  partition(token: Token, key: Uint8Array): void {
    this.#token = token
    this.#key = Buffer.from(key)
  }
  rangeTombstone(): void {}
  row(bytes: Uint8Array, from: number, _to: number, live: boolean): boolean {
    if (!live) return true
    const source = bytes as Buffer
    this.#last = Buffer.from(source.subarray(clusteringStart(from), clusteringEnd(source, from)))
    this.positions.push(decodeEntry(this.#last))
    this.#bytesLeft -= this.#last.length
    return this.#bytesLeft > 0
  }
  partitionEnd(): void {}
}
