// Damages the files that Cassandra wrote. The reader must name the SSTable in an error or return the original rows. Where
// no checksum covers the damage, it may also return other rows, but must still end, and fail in no other way.
import { hash } from "node:crypto"
import { expect, test } from "vitest"
import type { SSTableFiles } from "../../cli/sstables/files/components.ts"
import { FileError, type SourceFile, contentOf } from "../../cli/sstables/files/file-tree.ts"
import { openData } from "../../cli/sstables/format/chunks.ts"
import { openSSTable } from "../../cli/sstables/format/header.ts"
import { mergeSSTables } from "../../cli/sstables/merge/merge-sstables.ts"
import { partitionMutations } from "../../cli/sstables/merge/mutations.ts"
import { crc32 } from "../../runtime/pure.ts"
import type { Random } from "../../runtime/random.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { pick } from "../../simulation/operator/draws.ts"
import { planOf, schemaOf } from "./offline.ts"
import { FORMATS, recording, treeOf } from "./recordings.ts"

const ROUNDS = Number(process.env["SSTABLE_FUZZ_ROUNDS"] ?? 400)

test.each(FORMATS)("damaged files of the format %s", (format) => {
  const random = new SimulatedRandom(format)
  const plan = planOf(treeOf(recording(format).files))
  const schema = schemaOf(plan)
  for (let round = 0; round < ROUNDS; round++) {
    const { keyspace, table: name, sstables, drops } = pick(random, plan.tables)
    const table = schema.table(keyspace, name)!
    // Without the optional digest, the checksums of the chunks must find the damage.
    const sstable = { ...pick(random, sstables), ...(random.below(2) === 0 ? { digest: null } : {}) }
    const read = (files: SSTableFiles): string | null => {
      try {
        const mutations = partitionMutations(mergeSSTables([openSSTable(files)], table, drops, null), table.id)
        return Array.from(mutations, (each) => hash("md5", each?.mutation ?? "")).join()
      } catch (error) {
        if (error instanceof FileError && error.message.includes(sstable.data.path.replace("Data.db", ""))) return null
        throw error
      }
    }
    const component = pick(random, ["data", "data", "chunks", "statistics"] as const)
    const file = sstable[component]
    const result = read({ ...sstable, [component]: withContent(file, damaged(random, contentOf(file))) })
    if (result !== null && !(format.startsWith("m") && component === "statistics"))
      expect(result, `round ${round}, ${file.path}`).toBe(read(sstable))
    read(damagedUnderChecksum(random, sstable))
    if (round === 0) expect(read({ ...sstable, digest: withContent(file, Buffer.from("1")) })).toBeNull()
  }
})

function damaged(random: Random, content: Buffer): Buffer {
  const at = random.below(content.length)
  const inserted = pick(random, [
    random.bytes(1),
    random.bytes(random.below(9)),
    Buffer.alloc(4, 0xff),
    Buffer.alloc(0),
  ])
  const removed = pick(random, [inserted.length, inserted.length, 0, 1, content.length])
  return Buffer.concat([content.subarray(0, at), inserted, content.subarray(at + removed)])
}

/** Returns an uncompressed copy whose checksum matches its damaged rows. */
function damagedUnderChecksum(random: Random, sstable: SSTableFiles): SSTableFiles {
  const input = openData(sstable, 4096)
  const data = damaged(random, input.bytes(input.remaining))
  const list = Buffer.alloc(8)
  list.writeUInt32BE(data.length)
  list.writeUInt32BE(crc32(data), 4)
  return {
    ...sstable,
    isCompressed: false,
    digest: null,
    data: withContent(sstable.data, data),
    chunks: withContent(sstable.chunks, list),
  }
}

function withContent({ path }: SourceFile, content: Buffer): SourceFile {
  return { path, bytes: content.length, read: (at, bytes) => content.subarray(at, at + bytes) }
}
