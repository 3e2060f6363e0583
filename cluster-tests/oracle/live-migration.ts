// Migrates from real Cassandra under running writes. With Cassandra 6, it also imports a transactional table.
//
//   node cluster-tests/oracle/live-migration.ts
//
// CASSANDRA_VERSION and CASSANDRA_JAVA choose the release, as cassandra.ts describes.
import { equal, match } from "node:assert/strict"
import { join } from "node:path"
import { Client } from "cassandra-driver"
import { CONSISTENCY } from "../../cql/errors.ts"
import { FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"
import { belvedere, temporaryDirectory } from "../processes/launcher.ts"
import { ACCORD, CASSANDRA_MAJOR, Cassandra } from "./cassandra.ts"
import { assertLiveMigration } from "./dual-writes.ts"

const ADDRESS = "127.0.0.77"
const ENDPOINTS = ["--from", ADDRESS, "--to", FIRST_ADDRESS]
const hasAccord = CASSANDRA_MAJOR >= 6

const directory = temporaryDirectory()
const cassandra = await Cassandra.start(ADDRESS, false, hasAccord ? [ACCORD] : [])
const source = new Client({
  contactPoints: [ADDRESS],
  localDataCenter: "datacenter1",
  socketOptions: { readTimeout: 120_000 },
})
const cluster = await startCluster({ nodes: 2 }).catch(async (error: unknown) => {
  await cassandra.stop()
  throw error
})
try {
  if (hasAccord) await importTransactionalTable()
  console.log(await assertLiveMigration(source, await cluster.client(1), ENDPOINTS, directory.path))
  console.log("independent comparison: equal")
} finally {
  await source.shutdown()
  await Promise.all([cluster.stop(), cassandra.stop()])
  directory.remove()
}

async function importTransactionalTable(): Promise<void> {
  await source.execute("CREATE KEYSPACE tx WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await source.execute(`CREATE TABLE tx."T" (k int, c int, v int, PRIMARY KEY (k, c)) WITH transactional_mode = 'full'`)
  for (let n = 0; n < 30; n++)
    await source.execute(`INSERT INTO tx."T" (k, c, v) VALUES (${n % 7}, ${n}, ${n})`, [], {
      consistency: CONSISTENCY.quorum,
    })
  const args = ["import", ...ENDPOINTS, "--keyspace", "tx", "--state", join(directory.path, "tx.json")]
  await belvedere(...args, "--sample", "10")
  const { code, out, error } = await belvedere(...args, "--verify")
  console.log(out + error)
  equal(code, 0)
  match(out, /resuming after 10 rows[^]*verified 30 rows, all equal/)
}
