// Tests authentication: which messages a connection accepts before login, and how it responds. The error messages are
// those of Cassandra 5.0.6.
import { expect, test } from "vitest"
import { Buffer } from "../../runtime/pure.ts"
import { ERROR_CODE } from "../errors.ts"
import { type Authenticator, refused } from "./authenticator.ts"
import { OPCODE } from "./opcode.ts"
import { only, setup } from "./testing-server.ts"
import {
  type Answer,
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
      : Promise.reject(refused(`Provided username ${name} and/or password are incorrect`)),
}

function begin(version = 4): {
  client: TestConnection
  say: (frame: Buffer) => Promise<Answer>
  parts: ReturnType<typeof setup>
} {
  const parts = setup({ authenticator })
  const client = parts.connect()
  client.send(startupFrame(undefined, { version }))
  const hello = only(client.takeAnswers())
  expect(hello.opcode).toBe(OPCODE.authenticate)
  expect(hello.body.toString("utf8", 2)).toBe(CLASS)
  const say = async (frame: Buffer): Promise<Answer> => {
    client.send(version === 5 ? segmentBytes(frame) : frame)
    await new Promise(setImmediate)
    parts.endTurn()
    return only(version === 5 ? client.takeSegmentedAnswers() : client.takeAnswers())
  }
  return { client, say, parts }
}
const token = (text: string, version = 4): Buffer => authResponseFrame(Buffer.from(text), { version, stream: 3 })

test.each([3, 4, 5])("version %i: a wrong password, then the right one, then requests", async (version) => {
  const { say, parts } = begin(version)
  expect(errorOf(await say(token("\0u\0wrong", version)))).toMatchObject({
    code: ERROR_CODE.badCredentials,
    message: "Provided username u and/or password are incorrect",
  })
  expect(parts.server.clients()).toEqual([])
  expect(await say(token("\0u\0right", version))).toMatchObject({
    opcode: OPCODE.authSuccess,
    stream: 3,
    body: Buffer.from("ffffffff", "hex"),
  })
  expect(parts.server.clients()).toMatchObject([{ role: "u" }])
  expect(await say(queryFrame("SELECT", {}, { version }))).toMatchObject({ opcode: OPCODE.result })
  expect(parts.handler.calls).toHaveLength(1)
})

test.each([
  [queryFrame("SELECT"), "QUERY"],
  [optionsFrame(), "OPTIONS"],
  [startupFrame(), "STARTUP"],
])("other messages are rejected before login: %#", async (frame, name) => {
  const { say, parts } = begin()
  expect(errorOf(await say(frame))).toMatchObject({
    code: ERROR_CODE.protocol,
    message: `Unexpected message ${name}, expecting SASL_RESPONSE`,
  })
  expect(parts.handler.calls).toEqual([])
  expect((await say(token("\0u\0right"))).opcode).toBe(OPCODE.authSuccess)
})

test("requests pipelined behind the password are rejected", async () => {
  const { client, parts } = begin()
  client.send(Buffer.concat([token("\0u\0right"), queryFrame("DROP KEYSPACE ks")]))
  await new Promise(setImmediate)
  parts.endTurn()
  expect(
    client
      .takeAnswers()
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
  expect(client.takeAnswers()).toEqual([])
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
  expect(errorOf(await begin().say(token(text)))).toMatchObject({ code: ERROR_CODE.badCredentials, message })
})

test("the authorization id, the first part of the token, is ignored", async () => {
  expect((await begin().say(token("somebody\0u\0right"))).opcode).toBe(OPCODE.authSuccess)
})

test("a connection that does not log in is closed after a while; authenticated ones stay", async () => {
  const { client, parts } = begin()
  const other = begin()
  await other.say(token("\0u\0right"))
  for (let call = 0; call < 6; call++) parts.server.endSilent()
  expect(client.destroyed).toBe(false)
  parts.server.endSilent()
  expect(client.destroyed).toBe(true)
  for (let call = 0; call < 10; call++) other.parts.server.endSilent()
  expect(other.client.destroyed).toBe(false)
})

test("total and per-address connection limits apply, and closed connections free their slots", () => {
  const told: string[] = []
  for (const limits of [{ maxConnections: 2 }, { maxConnectionsPerAddress: 2 }]) {
    const { connect, server } = setup({ ...limits, overLimit: (line) => told.push(line) })
    const clients = [connect(), connect(), connect(), connect()]
    expect(clients.map(({ destroyed }) => destroyed)).toEqual([false, false, true, true])
    for (const client of clients.slice(1)) client.disconnect()
    expect(server.connectionCount).toBe(1)
    expect(connect().destroyed).toBe(false)
    expect(connect().destroyed).toBe(true)
  }
  expect(told).toEqual([
    ...Array.from({ length: 2 }, () => "Exceeded maximum native connection limit of 2"),
    ...Array.from({ length: 2 }, () => "Exceeded maximum native connection limit per ip of 2 by 127.0.0.1"),
  ])
})
