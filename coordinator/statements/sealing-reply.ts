// A Reply that forwards to another one, and seals (encrypts) the paging states in its responses; see masked-paging.ts.
import type { RequestError } from "../../cql/errors.ts"
import type { ResultMetadata } from "../../cql/metadata.ts"
import type { ClientState, Reply, SchemaEvent } from "../../cql/request.ts"
import type { ByteWriter } from "../../data/bytes.ts"
import type { Buffer } from "../../runtime/pure.ts"

export class SealingReply implements Reply {
  readonly client: ClientState
  readonly traced: boolean
  /** `statement` and `tracingId` are set before a plan runs, so copying them once in the constructor is enough. */
  statement: Reply["statement"]
  tracingId: Buffer | null
  readonly #reply: Reply
  readonly #seal: (plain: Buffer) => Buffer

  constructor(reply: Reply, seal: (plain: Buffer) => Buffer) {
    this.client = reply.client
    this.traced = reply.traced
    this.statement = reply.statement
    this.tracingId = reply.tracingId
    this.#reply = reply
    this.#seal = seal
  }

  get warnings(): string[] | null {
    return this.#reply.warnings
  }
  set warnings(warnings: string[] | null) {
    this.#reply.warnings = warnings
  }

  rows(
    metadata: ResultMetadata,
    skipMetadata: boolean,
    metadataChanged: boolean,
    pagingState: Buffer | null,
    count: number,
    rows: Buffer,
  ): void {
    this.#reply.rows(metadata, skipMetadata, metadataChanged, pagingState && this.#seal(pagingState), count, rows)
  }
  endRows(pagingState: Buffer | null, count: number): void {
    this.#reply.endRows(pagingState && this.#seal(pagingState), count)
  }

  beginRows(metadata: ResultMetadata, skipMetadata: boolean, metadataChanged: boolean): ByteWriter {
    return this.#reply.beginRows(metadata, skipMetadata, metadataChanged)
  }
  dropRows(): void {
    this.#reply.dropRows()
  }
  void(): void {
    this.#reply.void()
  }
  setKeyspace(keyspace: string): void {
    this.#reply.setKeyspace(keyspace)
  }
  prepared(statement: Parameters<Reply["prepared"]>[0]): void {
    this.#reply.prepared(statement)
  }
  schemaChange(event: SchemaEvent): void {
    this.#reply.schemaChange(event)
  }
  error(error: RequestError): void {
    this.#reply.error(error)
  }
}
