// Keeps a load running during a rolling restart of three nodes, using a driver with its default policies, TLS and a
// password.
import { readFileSync } from "node:fs"
import { Client, types } from "cassandra-driver"
import { expect, onTestFinished } from "vitest"
import type { Certificates } from "../../runtime/testdata/certificates.ts"
import { throttle } from "../processes/throttle.ts"

const POLL_OPTIONS = { timeout: 120_000 }

/** Returns the node options that enable password authentication, and TLS for both client and internode connections. */
export function securedBy({ server, authority }: Pick<Certificates, "server" | "authority">): string[] {
  const stores = `keystore: ${server}, truststore: ${authority}`
  return [
    "--authenticator",
    "PasswordAuthenticator",
    "--authorizer",
    "CassandraAuthorizer",
    "--default-superuser",
    "--client-encryption-options",
    `{enabled: true, ${stores}}`,
    "--server-encryption-options",
    `{internode_encryption: all, ${stores}}`,
  ]
}

/**
 * Restarts each node under load, and expects that no request fails and every write can be read back. `restart` must
 * resolve when the node serves clients again.
 */
export async function restartUnderLoad(
  contactPoint: string,
  { authority }: Certificates,
  restart: (node: number) => Promise<unknown>,
): Promise<void> {
  const client = new Client({
    contactPoints: [contactPoint],
    localDataCenter: "datacenter1",
    credentials: { username: "cassandra", password: "cassandra" },
    sslOptions: { ca: readFileSync(authority), checkServerIdentity: () => undefined },
    // The driver retries a request after a broken connection only if it is marked as idempotent.
    queryOptions: { consistency: types.consistencies.quorum, prepare: true, isIdempotent: true },
  })
  onTestFinished(() => client.shutdown())
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await client.execute("CREATE TABLE ks.t (k int PRIMARY KEY, v int)")
  const failures: string[] = []
  let count = 0
  let isDone = false
  const load = Array.from({ length: 8 }, async (_, k) => {
    while (!isDone && failures.length < 20) {
      await throttle(80)
      const v = count++
      await client
        .execute("INSERT INTO ks.t (k, v) VALUES (?, ?)", [k, v])
        .then(async () => expect((await client.execute("SELECT v FROM ks.t WHERE k = ?", [k])).first()["v"]).toBe(v))
        .catch((error: unknown) => failures.push(String(error)))
    }
  })
  for (const node of [1, 2, 3]) {
    await restart(node)
    await expect.poll(() => client.hosts.values().map((host) => host.isUp()), POLL_OPTIONS).toEqual([true, true, true])
    const before = count
    await expect.poll(() => count > before + 200 || failures.length > 0, POLL_OPTIONS).toBe(true)
  }
  isDone = true
  await Promise.all(load)
  console.log(`reported: ${2 * count} requests during a rolling restart, ${failures.length} failed`)
  expect(failures).toEqual([])
}
