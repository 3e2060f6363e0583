// A cluster with client and internode TLS and a cluster secret, set up as docs/operations/security.md describes.
import { readFileSync, writeFileSync } from "node:fs"
import { Client } from "cassandra-driver"
import { afterAll, beforeAll, expect, test } from "vitest"
import { type Certificates, makeCertificates } from "../../runtime/testdata/certificates.ts"
import { FIRST_ADDRESS, type TestCluster, startCluster } from "../processes/cluster.ts"
import { cqlsh, installPython, pythonText } from "./python.ts"

let certificates: Certificates
let cluster: TestCluster | null = null

beforeAll(async () => {
  certificates = makeCertificates()
  const secret = certificates.path("secret")
  writeFileSync(secret, "a secret of this cluster\n")
  const stores = `keystore: ${certificates.server}, truststore: ${certificates.authority}`
  const starting = startCluster({
    nodes: 2,
    nodeArguments: [
      "--client-encryption-options",
      `{enabled: true, ${stores}, require_client_auth: true}`,
      "--server-encryption-options",
      `{internode_encryption: all, ${stores}}`,
      "--cluster-secret-file",
      secret,
    ],
  })
  await installPython()
  cluster = await starting
})
afterAll(async () => {
  await cluster?.stop()
  certificates.remove()
})

test("the Node.js driver connects with a client certificate and is rejected without one", async () => {
  const own = readFileSync(certificates.client)
  const connect = (certificate: object): Client =>
    new Client({
      contactPoints: [FIRST_ADDRESS],
      localDataCenter: "datacenter1",
      sslOptions: {
        ca: [readFileSync(certificates.authority)],
        rejectUnauthorized: true,
        checkServerIdentity: () => undefined,
        ...certificate,
      },
    })
  const client = connect({ cert: own, key: own })
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
  const { rows } = await client.execute("SELECT ssl_enabled, ssl_protocol FROM system_views.clients")
  expect(rows.map((row) => `${String(row["ssl_enabled"])} ${String(row["ssl_protocol"])}`)).toContain("true TLSv1.3")
  await client.shutdown()
  const withoutCertificate = connect({})
  await expect(withoutCertificate.connect()).rejects.toThrow()
  await withoutCertificate.shutdown()
})

test("the Python driver and cqlsh", async () => {
  const { authority, client } = certificates
  expect(
    await pythonText(`
import ssl
from cassandra.cluster import Cluster
context = ssl.create_default_context(cafile="${authority}")
context.check_hostname = False
context.load_cert_chain("${client}")
cluster = Cluster(["${FIRST_ADDRESS}"], ssl_context=context)
print(cluster.connect().execute("SELECT key FROM system.local").one().key)
cluster.shutdown()`),
  ).toMatchObject({ code: 0, stdout: "local\n" })
  const settings = certificates.path("cqlshrc")
  writeFileSync(
    settings,
    `[ssl]\ncertfile = ${authority}\nvalidate = true\nuserkey = ${client}\nusercert = ${client}\n`,
  )
  expect(
    (await cqlsh(FIRST_ADDRESS, 9042, "SELECT key FROM system.local;\n", ["--ssl", "--cqlshrc", settings])).stdout,
  ).toContain("local")
  expect((await cqlsh(FIRST_ADDRESS, 9042, "SELECT key FROM system.local;\n", ["--connect-timeout=5"])).code).toBe(1)
})
