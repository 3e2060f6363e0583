import { expect, test } from "vitest"
import { SchemaSandbox } from "../../../cql/schema/testing-schema.ts"
import { nativeType } from "../../../data/types/type-name.ts"
import { crc32 } from "../../../runtime/pure.ts"
import { MAX_READ_BYTES } from "../files/file-tree.ts"
import type { SSTable } from "../format/header.ts"
import { mergeSSTables } from "./merge-sstables.ts"
import { partitionMutations } from "./mutations.ts"

const ROWS = 2000
const VALUE_BYTES = 0x2000
const CHUNK_BYTES = 1 << 16

test("a large partition leaves the merge while it is being read", () => {
  const sandbox = new SchemaSandbox()
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TABLE t (k int, c int, v blob, PRIMARY KEY (k, c))")
  const table = sandbox.schema.table("ks", "t")!
  let [readBytes, rows] = [0, 0]
  const sstable = largePartition((bytes) => (readBytes += bytes))
  for (const next of partitionMutations(mergeSSTables([sstable, sstable], table, new Map(), null), table.id)) {
    rows += next!.items
    expect(readBytes / 2 - rows * VALUE_BYTES).toBeLessThan(MAX_READ_BYTES + 2 * CHUNK_BYTES)
  }
  expect(rows).toBe(ROWS)
})

function largePartition(onRead: (bytes: number) => void): SSTable {
  const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex")
  const int = (value: number): string => value.toString(16).padStart(8, "0")
  // Flags, clustering, sizes, timestamp, and the flags and size of the cell.
  const rows = Array.from({ length: ROWS }, (_, at) => [
    hex(`24 00${int(at)} a00500 00 08a000`),
    Buffer.alloc(VALUE_BYTES),
  ])
  const data = Buffer.concat([hex("0004 00000001 80"), ...rows.flat(), hex("01")])
  let checksums = int(CHUNK_BYTES)
  for (let at = 0; at < data.length; at += CHUNK_BYTES) checksums += int(crc32(data.subarray(at, at + CHUNK_BYTES)))
  const file = (content: Buffer): SSTable["data"] => ({
    path: "large",
    bytes: content.length,
    read(at, bytes) {
      onRead(bytes)
      return content.subarray(at, at + bytes)
    },
  })
  return {
    version: "oa",
    data: file(data),
    statistics: file(hex("")),
    isCompressed: false,
    chunks: file(hex(checksums)),
    digest: null,
    base: { high: 0, low: 1, seconds: 0, ttl: 0 },
    key: nativeType("int"),
    clustering: [{ type: nativeType("int"), isReversed: false, fixedBytes: 4 }],
    statics: [],
    regulars: [{ name: "v", type: nativeType("blob"), isReversed: false, fixedBytes: null }],
  }
}
