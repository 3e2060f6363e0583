// Reads a page of the rows that this node stores of a table, including those that have expired and are not yet compacted.
import type { Extent } from "../../../cql/select/stage-select.ts"
import { MIN_TOKEN } from "../../../data/ring/token.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { NO_LIMIT, type ReadCommand } from "../../../data/store/read-command.ts"
import { asBuffer } from "../../../data/support/bytes.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { type ReadPosition, laterPartitions, restOfPartition } from "../../reads/read-position.ts"
import type { StageDeps } from "../stages/stage-deps.ts"

export interface SourcePage {
  readonly rows: number
  /** What remains of the extent, last part first. */
  readonly rest: readonly Extent[]
}

/** The buffers that `visit` receives are valid only during the call. Rejects if the store cannot read the page. */
export async function readSourcePage(
  { store, sizes }: Pick<StageDeps, "store" | "sizes">,
  table: TableSchema,
  extent: Extent,
  visit: (partition: { key(): Uint8Array }, bytes: Buffer, at: number) => void,
): Promise<SourcePage> {
  const limits = { limit: NO_LIMIT, perPartitionLimit: NO_LIMIT }
  const command: ReadCommand = { ...extent, ...limits, table, nowSeconds: 0, reversed: false }
  let position: ReadPosition = { token: MIN_TOKEN, key: Buffer.alloc(0), bound: null }
  const partition = { key: (): Buffer => position.key }
  const page = { rows: 0, rest: [] as Extent[] }
  await store.read(command, {
    maxBytes: sizes.stagePageBytes,
    ignoresRangeTombstones: true,
    partition: ({ high, low }, key) => void (position = { token: { high, low }, key: Buffer.from(key), bound: null }),
    rangeTombstone: () => undefined,
    row: (bytes, at) => {
      visit(partition, asBuffer(bytes), at)
      page.rows++
      return true
    },
    partitionEnd: () => undefined,
    cut: (bound) => {
      const end = { ...position, bound: bound && { ...bound, prefix: Buffer.from(bound.prefix) } }
      page.rest = [laterPartitions(command, end), restOfPartition(command, end)].filter((each) => each !== null)
    },
  })
  return page
}
