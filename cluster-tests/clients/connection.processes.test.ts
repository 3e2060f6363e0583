// The connection that the shell and `belvedere import` use, against a real node.
import { once } from "node:events"
import { type AddressInfo, createServer } from "node:net"
import { afterAll, beforeAll, expect, test } from "vitest"
import { BATCH_TYPE, Connection } from "../../cli/client/connection.ts"
import { ConnectionError } from "../../cli/client/frame-socket.ts"
import { ERROR_CODE } from "../../cql/errors.ts"
import { type TestCluster, startCluster } from "../processes/cluster.ts"
import { startOldServer, streamZeroError } from "../processes/old-server.ts"

let cluster: TestCluster
const open = (protocolVersion?: number, port = cluster.local.node(1).nativePort) =>
  Connection.open({
    host: cluster.local.node(1).address,
    port,
    protocolVersion,
    connectTimeoutMs: 60_000,
    requestTimeoutMs: 60_000,
  })

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1 })
  const connection = await open()
  await connection.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await connection.query('CREATE TYPE ks.point ("X" int)')
  await connection.query("CREATE TABLE ks.t (k text PRIMARY KEY, b blob, d duration, v vector<frozen<point>, 2>)")
  connection.close()
})
afterAll(() => cluster.stop())

test.each([3, 4, 5])("protocol v%i carries types, large values, batches and errors", async (version) => {
  const connection = await open(version)
  const prepared = await connection.prepare("INSERT INTO ks.t (k, b) VALUES (?, ?)")
  const [key, large] = [Buffer.from(`v${version}`), Buffer.alloc(300_000, `v${version}`)]
  await connection.batch(BATCH_TYPE.unlogged, [{ prepared, values: [key, large] }])
  const select = await connection.prepare("SELECT b, d, v FROM ks.t WHERE k = ?")
  const results = await Promise.all([1, 2, 3].map(() => connection.execute(select, { values: [key] })))
  for (const { rows, columns } of results) {
    expect(rows.map(([b, d]) => [b?.equals(large), d])).toEqual([[true, null]])
    expect(columns.map(({ type }) => type)).toMatchObject([
      { name: "blob" },
      { name: "duration" },
      { kind: "vector", dimension: 2, element: { name: "point", fields: [{ name: "X", type: { name: "int" } }] } },
    ])
  }
  await expect(connection.query("SELEC")).rejects.toMatchObject({ code: ERROR_CODE.syntax })
  connection.close()
  await expect(connection.query("USE ks")).rejects.toThrow(ConnectionError)
})

test.each([false, true])("v4 is used if v5 is rejected on stream 0 (the server closes: %s)", async (closes) => {
  const { address, nativePort } = cluster.local.node(1)
  const server = await startOldServer(address, nativePort, closes)
  const connection = await open(undefined, server.port)
  expect(connection.protocolVersion).toBe(4)
  expect((await connection.query("SELECT key FROM system.local")).rows).toEqual([[Buffer.from("local")]])
  await expect(open(5, server.port)).rejects.toThrow("Protocol version 5 is not supported")
  connection.close()
  server.close()
})

test("an error that belongs to no request ends the connection with its message", async () => {
  const server = createServer((client) =>
    client.once("data", (startup: Buffer) => {
      const ready = Buffer.from([0x84, 0, startup[2]!, startup[3]!, 2, 0, 0, 0, 0])
      client.once("data", () => client.write(streamZeroError("The frame is unreadable"))).write(ready)
    }),
  )
  await once(server.listen(0, cluster.local.node(1).address), "listening")
  const connection = await open(4, (server.address() as AddressInfo).port)
  await expect(connection.query("USE ks")).rejects.toStrictEqual(new ConnectionError("The frame is unreadable"))
  server.close()
})

test("a closed port is reported", async () => {
  await expect(open(undefined, 1)).rejects.toThrow(/ECONNREFUSED/)
})
