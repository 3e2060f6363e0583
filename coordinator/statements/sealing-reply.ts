// A Reply that forwards to another one, and seals (encrypts) the paging states in its responses; see masked-paging.ts.
import { ForwardingReply } from "../../cql/forwarding-reply.ts"
import type { ResultMetadata } from "../../cql/metadata.ts"
import type { Reply } from "../../cql/request.ts"
import type { Buffer } from "../../runtime/pure.ts"

export class SealingReply extends ForwardingReply {
  readonly #seal: (plain: Buffer) => Buffer

  constructor(reply: Reply, seal: (plain: Buffer) => Buffer) {
    super(reply)
    this.#seal = seal
  }

  override rows(
    metadata: ResultMetadata,
    skipMetadata: boolean,
    metadataChanged: boolean,
    pagingState: Buffer | null,
    count: number,
    rows: Buffer,
  ): void {
    super.rows(metadata, skipMetadata, metadataChanged, pagingState && this.#seal(pagingState), count, rows)
  }
  override endRows(pagingState: Buffer | null, count: number): void {
    super.endRows(pagingState && this.#seal(pagingState), count)
  }
}
