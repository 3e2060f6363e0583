// Decodes the native protocol's RESULT and ERROR responses. Values stay serialized.
import { TRANSIENT_CODES } from "../../cql/errors.ts"
import { type ResponseFrame, readString } from "../../cql/protocol/client-side.ts"
import { FRAME_FLAG } from "../../cql/protocol/frame.ts"
import { OPCODE } from "../../cql/protocol/opcode.ts"
import { RESULT_KIND } from "../../cql/protocol/result-kind.ts"
import { METADATA_FLAG } from "../../cql/protocol/result-rows.ts"
import { hasPartitionKeyIndexes, hasResultMetadataId } from "../../cql/protocol/version.ts"
import { ByteReader } from "../../data/bytes.ts"
import type { CqlType } from "../../data/cql-type.ts"
import { readType } from "./read-type.ts"

export interface Column {
  readonly keyspace: string
  readonly table: string
  readonly name: string
  readonly type: CqlType
}

/** The serialized values of one row. They are slices of the response, which nothing overwrites. */
export type Row = readonly (Buffer | null)[]

export interface Result {
  readonly kind: "void" | "rows" | "keyspace" | "schema"
  /** Empty unless `kind` is "rows". */
  readonly columns: readonly Column[]
  readonly rows: readonly Row[]
  /** Null on the last page. */
  readonly pagingState: Buffer | null
  /** The keyspace that USE selected. */
  readonly keyspace: string | null
  readonly warnings: readonly string[]
  readonly traceId: Buffer | null
}

export interface Prepared {
  readonly text: string
  readonly id: Buffer
  readonly resultMetadataId: Buffer
  readonly variables: readonly Column[]
  /** The indexes in `variables` of the partition key's columns. Empty in protocol v3. */
  readonly keyIndexes: readonly number[]
  readonly columns: readonly Column[]
}

/** An ERROR response. */
export class ServerError extends Error {
  /** One of ERROR_CODE. */
  readonly code: number
  /** The fields that follow the message. Their layout depends on the code and the protocol version. */
  readonly fields: Buffer
  readonly warnings: readonly string[]
  readonly traceId: Buffer | null

  constructor(
    code: number,
    message: string,
    fields: Buffer,
    warnings: readonly string[] = [],
    traceId: Buffer | null = null,
  ) {
    super(message)
    this.code = code
    this.fields = fields
    this.warnings = warnings
    this.traceId = traceId
  }

  /** True if the same request may succeed later. After a timeout or failure, a write may have been applied. */
  get isTransient(): boolean {
    return TRANSIENT_CODES.has(this.code)
  }
}

export interface OpenedResponse {
  /** Positioned at the message itself. */
  readonly reader: ByteReader
  readonly warnings: readonly string[]
  readonly traceId: Buffer | null
}

/** Reads what precedes the message in a frame. Throws ServerError if the message is an ERROR. */
export function openResponse({ body, flags, opcode }: ResponseFrame): OpenedResponse {
  const reader = new ByteReader(body)
  const traceId = (flags & FRAME_FLAG.tracing) === 0 ? null : reader.bytes(16, "trace id")
  const length = (flags & FRAME_FLAG.warning) === 0 ? 0 : reader.uint16("warning count")
  const warnings = Array.from({ length }, () => readString(reader))
  if ((flags & FRAME_FLAG.customPayload) !== 0)
    for (let count = reader.uint16("payload size"); count > 0; count--) {
      readString(reader)
      readValue(reader)
    }
  if (opcode === OPCODE.error)
    throw new ServerError(
      reader.int32("code"),
      readString(reader),
      reader.bytes(reader.remaining, "fields"),
      warnings,
      traceId,
    )
  return { reader, warnings, traceId }
}

export function readResult(frame: ResponseFrame): Result {
  const { reader, warnings, traceId } = openResponse(frame)
  const empty: Result = { kind: "void", columns: [], rows: [], pagingState: null, keyspace: null, warnings, traceId }
  const kind = reader.int32("result kind")
  switch (kind) {
    case RESULT_KIND.void:
      return empty
    case RESULT_KIND.setKeyspace:
      return { ...empty, kind: "keyspace", keyspace: readString(reader) }
    case RESULT_KIND.schemaChange:
      return { ...empty, kind: "schema" }
    case RESULT_KIND.rows: {
      const { columns, pagingState } = readMetadata(reader)
      const rows: Row[] = []
      for (let count = reader.int32("row count"); count > 0; count--) rows.push(columns.map(() => readValue(reader)))
      return { ...empty, kind: "rows", columns, rows, pagingState }
    }
    default:
      return reader.fail(`a result kind, found ${kind}`)
  }
}

export function readPrepared(frame: ResponseFrame, text: string): Prepared {
  const { reader } = openResponse(frame)
  if (reader.int32("result kind") !== RESULT_KIND.prepared) reader.fail("a PREPARED result")
  const id = readId(reader)
  const resultMetadataId = hasResultMetadataId(frame.version) ? readId(reader) : Buffer.alloc(0)
  const [flags, count] = [reader.int32("flags"), reader.int32("variable count")]
  const length = hasPartitionKeyIndexes(frame.version) ? reader.int32("key count") : 0
  const keyIndexes = Array.from({ length }, () => reader.uint16("key index"))
  const variables = readColumns(reader, flags, count)
  return { text, id, resultMetadataId, variables, keyIndexes, columns: readMetadata(reader).columns }
}

function readMetadata(reader: ByteReader): { columns: Column[]; pagingState: Buffer | null } {
  const [flags, count] = [reader.int32("flags"), reader.int32("column count")]
  const pagingState = (flags & METADATA_FLAG.hasMorePages) === 0 ? null : readValue(reader)
  if ((flags & METADATA_FLAG.metadataChanged) !== 0) readId(reader)
  return { columns: (flags & METADATA_FLAG.noMetadata) === 0 ? readColumns(reader, flags, count) : [], pagingState }
}

function readColumns(reader: ByteReader, flags: number, count: number): Column[] {
  const readTable = (): [string, string] => [readString(reader), readString(reader)]
  const common = (flags & METADATA_FLAG.globalTablesSpec) === 0 ? null : readTable()
  return Array.from({ length: count }, () => {
    const [keyspace, table] = common ?? readTable()
    return { keyspace, table, name: readString(reader), type: readType(reader) }
  })
}

function readId(reader: ByteReader): Buffer {
  return reader.bytes(reader.uint16("id size"), "id")
}

function readValue(reader: ByteReader): Buffer | null {
  const size = reader.int32("value size")
  return size < 0 ? null : reader.bytes(size, "value")
}
