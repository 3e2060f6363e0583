// Imports every type from real Cassandra, with mixed write times and TTLs. The import is killed once in a counter table
// and once in a table with lists, and then resumed. The result must pass `--verify` and an independent comparison.
//
//   node cluster-tests/oracle/import.ts [ROWS]
import { equal, match } from "node:assert/strict"
import { join } from "node:path"
import { Client } from "cassandra-driver"
import { FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"
import { belvedere, temporaryDirectory } from "../processes/launcher.ts"
import { Cassandra } from "./cassandra.ts"
import { assertEqualData, load } from "./import-data.ts"
import { killImport } from "./import-kill.ts"

const ADDRESS = "127.0.0.77"
const rows = Number(process.argv[2] ?? 2000)

const directory = temporaryDirectory()
const cassandra = await Cassandra.start(ADDRESS)
const source = new Client({
  contactPoints: [ADDRESS],
  localDataCenter: "datacenter1",
  socketOptions: { readTimeout: 120_000 },
})
const cluster = await startCluster({ nodes: 3 }).catch(async (error: unknown) => {
  await cassandra.stop()
  throw error
})
try {
  const target = await cluster.client(1)
  await load(source, "shop", rows)
  const state = join(directory.path, "state.json")
  const args = ["--from", ADDRESS, "--to", FIRST_ADDRESS, "--state", state, "--replication-factor", "3"]
  for (const table of ["shop.counts", "shop.every"]) {
    const { recorded, written } = await killImport([...args, "--rate", `${Math.ceil(rows / 5)}`], state, target, table)
    console.log(`killed in ${table}: ${written} rows written, ${recorded} recorded`)
  }
  const { code, out, error } = await belvedere("import", ...args, "--verify")
  console.log(out + error)
  equal(code, 0)
  match(out, /shop\.every: resuming after/)
  const [compared, expiring] = await assertEqualData(source, target, "shop")
  console.log(`independent comparison: ${compared} rows equal, with their write times and ${expiring} TTLs`)
} finally {
  await source.shutdown()
  await Promise.all([cluster.stop(), cassandra.stop()])
  directory.remove()
}
