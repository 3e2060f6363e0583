import msgpack from "msgpack-lite"
import { expect, test } from "vitest"
import { confirmedDialectIn } from "../dialect-claim.ts"
import { type Handshake, encodeHandshake, readHandshake } from "./network-handshake.ts"

const PLAIN = { clusterName: "c", self: 1, hostId: "h", incarnation: 1, clusterId: "i", address: "::1", port: 1 }
const SCYLLA: Handshake = { ...PLAIN, dialect: { name: "scylla", isConfirmed: true } }

function opponent(sender: Handshake, receiver: Handshake): string | null {
  const refusal = readHandshake(encodeHandshake(sender), receiver)
  expect(refusal).toBeTypeOf("string")
  return confirmedDialectIn(refusal as string)
}

test("only nodes of one dialect connect, and only a confirmed member's refusal counts", () => {
  expect(readHandshake(encodeHandshake(SCYLLA), SCYLLA)).toMatchObject(PLAIN)
  expect(opponent(SCYLLA, PLAIN)).toBe("cassandra-5")
  expect(opponent(PLAIN, SCYLLA)).toBe("scylla")
  expect(opponent(PLAIN, { ...PLAIN, dialect: { name: "scylla", isConfirmed: false } })).toBeNull()
  expect(opponent(PLAIN, { ...SCYLLA, clusterId: "other" })).toBeNull()
})

test("the cluster name carries the dialect too, as the previous release requires", () => {
  expect(msgpack.decode(encodeHandshake(SCYLLA))[2]).toBe("[--dialect scylla] c")
})
