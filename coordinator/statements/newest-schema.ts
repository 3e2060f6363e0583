// Stands between clients and the executor, so that nobody is answered by a schema that is older than what they have been told.
//
// 1. While this node is in doubt (cluster-metadata.ts) requests wait until it has the newest schema, or knows that nobody can tell.
//    Plain writes do not.
// 2. What is refused as invalid may be valid by now: a table that another node has just made. The newest schema decides.
import { InvalidRequestError } from "../../cql/errors.ts"
import { ownValues } from "../../cql/own-values.ts"
import type { BatchEntry, BatchType, QueryOptions, Reply, RequestHandler } from "../../cql/request.ts"
import { clientErrorOf } from "../../cql/unexpected.ts"
import { isPromise } from "../../runtime/pure.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import { ownOptions } from "./prior-reads.ts"

export interface Executor extends RequestHandler {
  /** Returns what the monotonic clock says. */
  readBegins(): number
  readEnds(): void
}

/** A request that was copied. */
type Held = (handler: RequestHandler, reply: Reply) => void

export class NewestSchema implements RequestHandler {
  readonly #executor: Executor
  readonly #metadata: ClusterMetadata
  readonly #heard: () => void
  #isInDoubt = false

  /** `heard`: told whenever something comes from a client. */
  constructor(executor: Executor, metadata: ClusterMetadata, heard: () => void) {
    this.#heard = heard
    this.#executor = executor
    this.#metadata = metadata
  }

  /** A process that was paused reads what waits on its sockets before its timers run: only the clock tells that it was away. */
  readBegins(): void {
    this.#heard()
    this.#isInDoubt = this.#metadata.isInDoubt(this.#executor.readBegins())
  }
  readEnds(): void {
    this.#executor.readEnds()
  }

  query(text: string, options: QueryOptions, reply: Reply): void {
    if (this.#isInDoubt && !isPlainWrite(text)) return this.#wait(heldQuery(text, options), reply, null)
    try {
      this.#executor.query(text, options, reply)
    } catch (error) {
      this.#wait(heldQuery(text, options), reply, refusalOf(error, reply))
    }
  }
  prepare(text: string, keyspace: string | null, reply: Reply): void {
    if (this.#isInDoubt) return this.#wait(heldPrepare(text, keyspace), reply, null)
    try {
      this.#executor.prepare(text, keyspace, reply)
    } catch (error) {
      this.#wait(heldPrepare(text, keyspace), reply, refusalOf(error, reply))
    }
  }
  execute(id: string, resultMetadataId: string | null, options: QueryOptions, reply: Reply): void {
    if (this.#isInDoubt) return this.#wait(heldExecute(id, resultMetadataId, options), reply, null)
    try {
      this.#executor.execute(id, resultMetadataId, options, reply)
    } catch (error) {
      this.#wait(heldExecute(id, resultMetadataId, options), reply, refusalOf(error, reply))
    }
  }
  batch(type: BatchType, entries: readonly BatchEntry[], options: QueryOptions, reply: Reply): void {
    try {
      this.#executor.batch(type, entries, options, reply)
    } catch (error) {
      this.#wait(heldBatch(type, entries, options), reply, refusalOf(error, reply))
    }
  }

  /** `refusal`: what the request has met; it is what the client hears unless the schema was an old one. */
  #wait(held: Held, reply: Reply, refusal: InvalidRequestError | null): void {
    const { schema } = this.#metadata.current()
    const reached = this.#metadata.reachedNewest()
    if (!isPromise(reached)) {
      if (refusal !== null) throw refusal
      held(this.#executor, reply)
      return
    }
    const goOn = (): void => {
      if (refusal !== null && this.#metadata.current().schema === schema) throw refusal
      reply.warnings = null
      held(this.#executor, reply)
    }
    reached.then(goOn).catch((error: unknown) => reply.error(clientErrorOf(error)))
  }
}

/** Its answer says nothing of the schema, and replicas judge what is written by theirs. Not so with IF, which may be answered by a row. */
function isPlainWrite(text: string): boolean {
  return /^\s*(insert|update|delete|begin)\b/i.test(text) && !/\bif\b/i.test(text)
}

/** Throws all errors that another schema would not change. */
function refusalOf(error: unknown, reply: Reply): InvalidRequestError {
  // A traced request has its session already, which tells of the refusal.
  if (!(error instanceof InvalidRequestError) || reply.traced) throw error
  return error
}

// Functions of their own: a closure inside the methods above would cost each request, held or not.
function heldQuery(text: string, options: QueryOptions): Held {
  const own = ownOptions(options)
  return (handler, reply) => handler.query(text, own, reply)
}
function heldPrepare(text: string, keyspace: string | null): Held {
  return (handler, reply) => handler.prepare(text, keyspace, reply)
}
function heldExecute(id: string, resultMetadataId: string | null, options: QueryOptions): Held {
  const own = ownOptions(options)
  return (handler, reply) => handler.execute(id, resultMetadataId, own, reply)
}
function heldBatch(type: BatchType, entries: readonly BatchEntry[], options: QueryOptions): Held {
  const own = ownOptions(options)
  const ownEntries = entries.map((entry) => ({
    query: entry.query,
    preparedId: entry.preparedId,
    values: ownValues(entry.values),
  }))
  return (handler, reply) => handler.batch(type, ownEntries, own, reply)
}
