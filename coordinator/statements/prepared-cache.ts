// Compiled statements by id or text, bounded in number and in memory. Eviction is second chance: a statement used since the
// hand last came by goes to the back of the queue instead, so that looking one up costs no reordering.
import type { Prepared } from "../../cql/plan.ts"

/** What has been said of an id that a schema change has forgotten. */
export interface Definition {
  /** Digests of the bind variables and of the columns of its rows, as last said. */
  values: string
  columns: string
  /** Numbers of the last changes of either; 0: none yet. */
  valuesChange: number
  columnsChange: number
}

export interface CachedStatement {
  prepared: Prepared
  /** `prepared.resultMetadata.id` as the protocol hands ids in; null for statements without rows. */
  resultMetadataId: string | null
  /** Of a prepared statement that clients may know otherwise; see prepared-statements.ts. */
  definition: Definition | null
  used: boolean
  /** See `sizeOf`. */
  bytes: number
}

// As measured: a term of a plan keeps closures and a value, a column of an answer its specification.
const BYTES_PER_STATEMENT = 4_000
const BYTES_PER_TOKEN = 200
const BYTES_PER_COLUMN = 300

/** About what a compiled statement takes in memory. */
export function sizeOf({ text, tokenCount, resultMetadata }: Prepared): number {
  const columns = resultMetadata === null ? 0 : resultMetadata.columns.length
  return BYTES_PER_STATEMENT + text.length + tokenCount * BYTES_PER_TOKEN + columns * BYTES_PER_COLUMN
}

export class PreparedCache {
  readonly #statements = new Map<string, CachedStatement>()
  readonly #capacity: number
  readonly #maxBytes: number
  #bytes = 0
  #evicted = 0

  constructor(capacity: number, maxBytes: number) {
    this.#capacity = capacity
    this.#maxBytes = maxBytes
  }

  get size(): number {
    return this.#statements.size
  }

  /** How many had to go since the start because there were too many. */
  get evicted(): number {
    return this.#evicted
  }

  get(name: string): CachedStatement | null {
    const statement = this.#statements.get(name)
    if (statement === undefined) return null
    statement.used = true
    return statement
  }

  /** One that is larger than `maxBytes` is kept alone. */
  set(name: string, prepared: Prepared): CachedStatement {
    const bytes = sizeOf(prepared)
    const resultMetadataId = prepared.resultMetadata === null ? null : prepared.resultMetadata.id.toString("latin1")
    const known = this.#statements.get(name)
    if (known !== undefined) {
      known.prepared = prepared
      known.resultMetadataId = resultMetadataId
      this.#bytes += bytes - known.bytes
      known.bytes = bytes
      return known
    }
    while (
      this.#statements.size > 0 &&
      (this.#statements.size >= this.#capacity || this.#bytes + bytes > this.#maxBytes)
    )
      this.#evict()
    const statement = { prepared, resultMetadataId, definition: null, used: false, bytes }
    this.#statements.set(name, statement)
    this.#bytes += bytes
    return statement
  }

  delete(name: string): void {
    const statement = this.#statements.get(name)
    if (statement === undefined) return
    this.#statements.delete(name)
    this.#bytes -= statement.bytes
  }

  *values(): Iterable<Prepared> {
    for (const { prepared } of this.#statements.values()) yield prepared
  }

  #evict(): void {
    for (const [name, statement] of this.#statements) {
      this.#statements.delete(name)
      if (!statement.used) {
        this.#bytes -= statement.bytes
        this.#evicted++
        return
      }
      statement.used = false
      this.#statements.set(name, statement)
    }
  }
}
