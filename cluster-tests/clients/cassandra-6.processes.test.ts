// Drivers and shells against a cluster in the cassandra-6 dialect.
import { Client, auth } from "cassandra-driver"
import { afterAll, beforeAll, expect, test } from "vitest"
import { FIRST_ADDRESS, type TestCluster, startCluster } from "../processes/cluster.ts"
import { outputOf, spawnShell } from "./built-in-shell.ts"
import { cqlsh, installPython, pythonText } from "./python.ts"

const LOGIN = ["-u", "cassandra", "-p", "cassandra"]
const clients: Client[] = []
const admin = driver("cassandra", "cassandra")
let cluster: TestCluster | null = null

function driver(username: string, password: string): Client {
  const authProvider = new auth.PlainTextAuthProvider(username, password)
  const client = new Client({ contactPoints: [FIRST_ADDRESS], localDataCenter: "datacenter1", authProvider })
  clients.push(client)
  return client
}

beforeAll(async () => {
  await installPython()
  const nodeArguments = [
    ["--dialect", "cassandra-6", "--activity-log", "100"],
    ["--authenticator", "PasswordAuthenticator", "--authorizer", "CassandraAuthorizer", "--default-superuser"],
    ["--password-policy", "{generator_class_name: CassandraPasswordGenerator, length_warn: 20, digit_warn: 12}"],
    ["--role-name-policy", "{generator_class_name: UUIDRoleNameGenerator}"],
  ].flat()
  cluster = await startCluster({ nodes: 2, nodeArguments })
  await admin.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
  await admin.execute("CREATE TABLE ks.t (k int PRIMARY KEY, v text)")
})
afterAll(async () => {
  await Promise.all(clients.map((client) => client.shutdown()))
  await cluster?.stop()
})

test("the Node.js driver reads the versions, the members and the schema", async () => {
  expect(admin.hosts.values().map((host) => host.cassandraVersion)).toEqual(["6.0-alpha2", "6.0-alpha2"])
  expect((await admin.metadata.getTable("ks", "t")).columns.map(({ name }) => name)).toEqual(["k", "v"])
  for (const table of ["peers", "cluster_metadata_directory"])
    expect((await admin.execute(`SELECT * FROM system_views.${table}`)).rows).toMatchObject([
      { state: "JOINED" },
      { state: "JOINED" },
    ])
  expect(
    (await admin.execute("SELECT * FROM system_views.clients")).rows.map((row) => row["authentication_mode"]),
  ).toContain("Password")
})

test("the Python driver reads the schema", async () => {
  const { stdout, stderr } = await pythonText(`
from cassandra.cluster import Cluster
from cassandra.auth import PlainTextAuthProvider
cluster = Cluster(["${FIRST_ADDRESS}"], auth_provider=PlainTextAuthProvider("cassandra", "cassandra"))
row = cluster.connect().execute("SELECT cql_version, format_bytes(1536) FROM system_views.local").one()
keyspaces = cluster.metadata.keyspaces
print(*row, *keyspaces["ks"].tables["t"].columns, "peers" in keyspaces["system_views"].tables)
cluster.shutdown()`)
  expect(stdout, stderr).toBe("3.4.8 1.5 KiB k v True\n")
})

test("both shells show the versions and describe a table", async () => {
  const input = "SHOW VERSION\nDESCRIBE TABLE ks.t;\n"
  for (const { stdout, stderr } of [
    await cqlsh(FIRST_ADDRESS, 9042, input, LOGIN),
    await outputOf(spawnShell([...LOGIN, FIRST_ADDRESS], {}), input),
  ])
    expect(stdout, stderr).toMatch(/Cassandra 6\.0-alpha2 \| CQL spec 3\.4\.8 .*CREATE TABLE ks\.t/s)
})

test("generated credentials log in, and appear only in the result", async () => {
  const created = await admin.execute(
    "CREATE GENERATED ROLE WITH GENERATED PASSWORD AND LOGIN = true AND OPTIONS = {'name_prefix': 'app_', 'name_size': 10}",
    [],
    { traceQuery: true },
  )
  const [password, role] = created.first().values() as [string, string]
  expect(role).toMatch(/^app_[a-f][\da-f]{9}$/)
  expect(password).toMatch(/^(?=.{20}$)(\D*\d){12}/)
  const user = driver(role, password)
  await expect(user.execute("LIST SUPERUSERS")).rejects.toThrow("not authorized to view superuser details")
  await expect(user.execute("ALTER ROLE cassandra WITH GENERATED PASSWORD")).rejects.toMatchObject({ code: 0x2100 })
  const rotate = async (): Promise<string> =>
    (await user.execute(`ALTER ROLE ${role} WITH GENERATED PASSWORD`, [], { prepare: true })).first()[
      "generated_password"
    ]
  const [second, third] = [await rotate(), await rotate()]
  await expect(driver(role, second).connect()).rejects.toThrow("incorrect")
  await driver(role, third).connect()
  let recorded = ""
  for (const host of admin.hosts.values())
    for (const table of ["system_views.activity", "system_traces.sessions", "system_traces.events"])
      recorded += JSON.stringify((await admin.execute(`SELECT * FROM ${table}`, [], { host })).rows)
  expect(recorded).toContain("GENERATED PASSWORD AND LOGIN")
  for (const secret of [password, second, third]) expect(recorded).not.toContain(JSON.stringify(secret).slice(1, -1))
})
