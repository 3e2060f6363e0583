// Three nodes with passwords and TLS on every link are restarted in turn, under the load of a driver with its default policies.
import { readFileSync } from "node:fs"
import { Client, types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { makeCertificates } from "../../runtime/testdata/certificates.ts"
import { FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"

test("no request fails, and every write is read back", async () => {
  const certificates = makeCertificates()
  const stores = `keystore: ${certificates.server}, truststore: ${certificates.authority}`
  const cluster = await startCluster({ nodes: 3, nodeArguments: [
    "--authenticator", "PasswordAuthenticator", "--authorizer", "CassandraAuthorizer", "--default-superuser",
    "--client-encryption-options", `{enabled: true, ${stores}}`, "--server-encryption-options", `{internode_encryption: all, ${stores}}`,
  ] })
  const client = new Client({
    contactPoints: [FIRST_ADDRESS], localDataCenter: "datacenter1", credentials: { username: "cassandra", password: "cassandra" },
    sslOptions: { ca: readFileSync(certificates.authority), checkServerIdentity: () => undefined },
    // A driver sends a request again after a broken connection only if it is told that this is safe.
    queryOptions: { consistency: types.consistencies.quorum, prepare: true, isIdempotent: true },
  })
  onTestFinished(() => client.shutdown().then(() => cluster.stop()).finally(certificates.remove))
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await client.execute("CREATE TABLE ks.t (k int PRIMARY KEY, v int)")
  const failures: string[] = []
  let count = 0
  let isDone = false
  const load = Array.from({ length: 8 }, async (_, k) => {
    while (!isDone && failures.length < 20) {
      const v = count++
      await client.execute("INSERT INTO ks.t (k, v) VALUES (?, ?)", [k, v])
        .then(async () => expect((await client.execute("SELECT v FROM ks.t WHERE k = ?", [k])).first()["v"]).toBe(v))
        .catch((error: unknown) => failures.push(String(error)))
    }
  })
  for (const node of [1, 2, 3]) {
    await cluster.local.stopNode(node)
    await cluster.restart(node)
    await cluster.until("known to the driver", async () => client.hosts.values().filter((host) => host.isUp()).length, (up) => up === 3)
    const before = count
    await cluster.until("under load", async () => count, (now) => now > before + 200 || failures.length > 0)
  }
  isDone = true
  await Promise.all(load)
  console.log(`reported: ${2 * count} requests during a rolling restart, ${failures.length} failed`)
  expect(failures).toEqual([])
}, 300_000)
