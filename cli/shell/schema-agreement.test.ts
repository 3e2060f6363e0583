import { expect, test } from "vitest"
import { SchemaAgreement } from "./schema-agreement.ts"

/** The local version is "new". Each read of system.peers takes the next element of `peers`. */
function agreementOf(peers: (string | null)[][], timeoutMs: number): SchemaAgreement {
  return new SchemaAgreement(async (text) => {
    const versions = text.endsWith("system.local") ? ["new"] : peers.shift()!
    return { rows: versions.map((version) => [version === null ? null : Buffer.from(version)]) }
  }, timeoutMs)
}

test("waits until every peer with a schema has the local version", async () => {
  const peers = [
    ["new", "old", null],
    ["new", "new", null],
  ]
  expect([await agreementOf(peers, Infinity).wait(), peers]).toEqual([true, []])
})

test("a peer that stays behind causes one timeout, and other peers are still checked", async () => {
  const agreement = agreementOf(
    [
      ["down", "new"],
      ["down", "new"],
      ["down", "old"],
    ],
    0,
  )
  expect([await agreement.wait(), await agreement.wait(), await agreement.wait()]).toEqual([false, true, false])
})
