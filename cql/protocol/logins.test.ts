// Tests authentication: which messages a connection accepts before login, and how it responds. The error messages are
// those of Cassandra 5.0.6.
import { expect, test } from "vitest"
import { Buffer } from "../../runtime/pure.ts"
import { ERROR_CODE } from "../errors.ts"
import { type Authenticator, badCredentialsError } from "./authenticator.ts"
import { OPCODE } from "./opcode.ts"
import { only, setup } from "./testing-server.ts"
import {
  type ResponseFrame,
  type TestConnection,
  authResponseFrame,
  errorOf,
  optionsFrame,
  queryFrame,
  segmentBytes,
  startupFrame,
} from "./client-side.ts"

const CLASS = "org.apache.cassandra.auth.PasswordAuthenticator"
const authenticator: Authenticator = {
  className: CLASS,
  logIn: (name, password) =>
    password === "right"
      ? Promise.resolve(name)
      : Promise.reject(badCredentialsError(`Provided username ${name} and/or password are incorrect`)),
}

function begin(version = 4): {
  client: TestConnection
  exchange: (frame: Buffer) => Promise<ResponseFrame>
  parts: ReturnType<typeof setup>
} {
  const parts = setup({ authenticator })
  const client = parts.connect()
  client.send(startupFrame(undefined, { version }))
  const hello = only(client.takeResponses())
  expect(hello.opcode).toBe(OPCODE.authenticate)
  expect(hello.body.toString("utf8", 2)).toBe(CLASS)
  const exchange = async (frame: Buffer): Promise<ResponseFrame> => {
    client.send(version === 5 ? segmentBytes(frame) : frame)
    await new Promise(setImmediate)
    parts.endTurn()
    return only(version === 5 ? client.takeSegmentedResponses() : client.takeResponses())
  }
  return { client, exchange, parts }
}
const token = (text: string, version = 4): Buffer => authResponseFrame(Buffer.from(text), { version, stream: 3 })

test.each([3, 4, 5])("version %i: a wrong password, then the right one, then requests", async (version) => {
  const { exchange, parts } = begin(version)
  expect(errorOf(await exchange(token("\0u\0wrong", version)))).toMatchObject({
    code: ERROR_CODE.badCredentials,
    message: "Provided username u and/or password are incorrect",
  })
  expect(parts.server.clients()).toEqual([])
  expect(await exchange(token("\0u\0right", version))).toMatchObject({
    opcode: OPCODE.authSuccess,
    stream: 3,
    body: Buffer.from("ffffffff", "hex"),
  })
  expect(parts.server.clients()).toMatchObject([{ role: "u" }])
  expect(await exchange(queryFrame("SELECT", {}, { version }))).toMatchObject({ opcode: OPCODE.result })
  expect(parts.handler.calls).toHaveLength(1)
})

test.each([
  [queryFrame("SELECT"), "QUERY"],
  [optionsFrame(), "OPTIONS"],
  [startupFrame(), "STARTUP"],
])("other messages are rejected before login: %#", async (frame, name) => {
  const { exchange, parts } = begin()
  expect(errorOf(await exchange(frame))).toMatchObject({
    code: ERROR_CODE.protocol,
    message: `Unexpected message ${name}, expecting SASL_RESPONSE`,
  })
  expect(parts.handler.calls).toEqual([])
  expect((await exchange(token("\0u\0right"))).opcode).toBe(OPCODE.authSuccess)
})

test("requests pipelined behind the password are rejected", async () => {
  const { client, parts } = begin()
  client.send(Buffer.concat([token("\0u\0right"), queryFrame("DROP KEYSPACE ks")]))
  await new Promise(setImmediate)
  parts.endTurn()
  expect(
    client
      .takeResponses()
      .map(({ opcode }) => opcode)
      .toSorted(),
  ).toEqual([OPCODE.error, OPCODE.authSuccess])
  expect(parts.handler.calls).toEqual([])
})

test("a client may disconnect while its password is being checked", async () => {
  const { client, parts } = begin()
  client.send(token("\0u\0right"))
  client.disconnect()
  await new Promise(setImmediate)
  parts.endTurn()
  expect(client.takeResponses()).toEqual([])
  expect(parts.server.connectionCount).toBe(0)
})

test.each([
  ["", "Password must not be null"],
  ["\0", "Password must not be null"],
  ["a", "Password must not be null"],
  ["\0u\0", "Password must not be null"],
  ["\0\0p", "Authentication ID must not be null"],
  ["u\0p", "Authentication ID must not be null"],
  ["a\0b\0u\0p", "Credential format error: username or password is empty or contains NUL(\\0) character"],
])("token %j", async (text, message) => {
  expect(errorOf(await begin().exchange(token(text)))).toMatchObject({ code: ERROR_CODE.badCredentials, message })
})

test("the authorization id, the first part of the token, is ignored", async () => {
  expect((await begin().exchange(token("somebody\0u\0right"))).opcode).toBe(OPCODE.authSuccess)
})

test("a connection that does not log in is closed after a while; authenticated ones stay", async () => {
  const { client, parts } = begin()
  const other = begin()
  await other.exchange(token("\0u\0right"))
  for (let call = 0; call < 6; call++) parts.server.closeIdle()
  expect(client.destroyed).toBe(false)
  parts.server.closeIdle()
  expect(client.destroyed).toBe(true)
  for (let call = 0; call < 10; call++) other.parts.server.closeIdle()
  expect(other.client.destroyed).toBe(false)
})

test("total and per-address connection limits apply, and closed connections free their slots", () => {
  const logged: string[] = []
  for (const limits of [{ maxConnections: 2 }, { maxConnectionsPerAddress: 2 }]) {
    const { connect, server } = setup({ ...limits, overLimit: (line) => logged.push(line) })
    const clients = [connect(), connect(), connect(), connect()]
    expect(clients.map(({ destroyed }) => destroyed)).toEqual([false, false, true, true])
    for (const client of clients.slice(1)) client.disconnect()
    expect(server.connectionCount).toBe(1)
    expect(connect().destroyed).toBe(false)
    expect(connect().destroyed).toBe(true)
  }
  expect(logged).toEqual([
    ...Array.from({ length: 2 }, () => "Exceeded maximum native connection limit of 2"),
    ...Array.from({ length: 2 }, () => "Exceeded maximum native connection limit per ip of 2 by 127.0.0.1"),
  ])
})
