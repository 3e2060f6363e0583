// Nodes of different releases compare these digests during a rolling upgrade. The values are those that release 0.4.0
// computes for its own archive. A new way of hashing waits for the upgrade gate, not new values here.
import { expect, test } from "vitest"
import { ResponseWriter, digestResponse } from "../../coordinator/reads/read-response.ts"
import { digestRange } from "../../data/store/range-digest.ts"
import { schemaVersion } from "../../data/schema/resolve-schema.ts"
import type { RowHashing } from "../../data/store/row-hashes.ts"
import { MAX_TOKEN, MIN_TOKEN } from "../../data/ring/token.ts"
import { install } from "./open-archive.ts"

const RANGE = { start: MIN_TOKEN, end: MAX_TOKEN }

test("the digests of reads, repairs and the schema are those of release 0.4.0", async () => {
  const cluster = install("2a2e6b22", 60_000)
  await cluster.wait(cluster.startNode(1))
  await cluster.sleep(1000)
  const { store } = cluster.node(1)
  const digestsOf = async (name: string): Promise<Record<string, string>> => {
    const table = cluster.table("ks", name)
    const open = () => store.cursor(table.id, RANGE)
    const repair = async (hashing?: RowHashing): Promise<string> => {
      const spec = { range: RANGE, leaves: [RANGE], cut: 0, hashing }
      return Buffer.from((await digestRange(open(), table, spec, async () => true))![0]!.digest).toString("hex")
    }
    const response = new ResponseWriter()
    const cursor = open()
    while (await cursor.next(1000, response));
    cursor.close()
    return {
      read: digestResponse(response.out.take(), table).toString("hex"),
      repair: await repair(),
      repairByRow: await repair({ seed: 7, writtenFrom: undefined, maxBytes: 1 << 20 }),
    }
  }
  // ks.t has a TTL and deletions of a partition, a range and a row.
  expect(await cluster.wait(digestsOf("t"))).toEqual({
    read: "e3901c243de0d4b74d4635073dfbcf10",
    repair: "9f022647920966636a1a55ae330fc87a",
    repairByRow: "6f3c85201b7fda070000000800000000",
  })
  expect(await cluster.wait(digestsOf("by_v"))).toEqual({
    read: "eaaa644047ec22e5af2167316d7ebae6",
    repair: "a2503217d4615c1d4eb2808b6442eb1d",
    repairByRow: "f0ead724be0bb3310000000c00000000",
  })
  expect(await cluster.wait(digestsOf("counts"))).toEqual({
    read: "29f35bcaad161ccf610e2f09dbecedbd",
    repair: "3930755d6b30f806198f37b194cbb208",
    repairByRow: "377bfc4a020b37930000000100000000",
  })
  expect(schemaVersion(cluster.state.schema)).toEqual("b738275a-cde4-339f-aef7-ee1785ca6c92")
})
