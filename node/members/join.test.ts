import { expect, test } from "vitest"
import type { JoinNetwork } from "../../runtime/network.ts"
import type { NodeConfig } from "../settings/config.ts"
import { encodeControl } from "../metadata/control-message.ts"
import { askToJoin, readJoinRequest } from "./join.ts"
import { describeSelf } from "./membership.ts"

const CONFIG = {
  clusterName: "c",
  address: "10.0.0.1",
  broadcastAddress: "10.0.0.1",
  listenPort: 7000,
  nativePort: 9042,
  seeds: ["10.0.0.1"],
  dataCenter: "dc1",
  rack: "r1",
  tokensPerNode: 16,
} as Partial<NodeConfig> as NodeConfig

/** A fake network in which each address in `answers` returns its given response, and others refuse the connection. */
function networkOf(answers: Readonly<Record<string, Buffer>>): { network: JoinNetwork; questions: Buffer[] } {
  const questions: Buffer[] = []
  const network: JoinNetwork = {
    requestByAddress: (address, _port, bytes) => {
      questions.push(Buffer.from(bytes))
      const answer = answers[address]
      return answer === undefined
        ? Promise.reject(new Error(`request to ${address}: ECONNREFUSED`))
        : Promise.resolve(answer)
    },
    onAnonymous: () => undefined,
  }
  return { network, questions }
}

test.each([
  [
    "a member that admits it",
    { "10.0.0.2": ["welcome", 3, "{}"] },
    { kind: "welcome", membership: { self: 3, state: {} } },
  ],
  [
    "one that redirects it",
    { "10.0.0.2": ["redirect", "10.0.0.3:7000"], "10.0.0.3": ["refused", "no"] },
    { kind: "refused", reason: "no" },
  ],
  [
    "one whose leader is down",
    { "10.0.0.2": ["redirect", "10.0.0.3:7000"] },
    { kind: "later", reason: "request to 10.0.0.3: ECONNREFUSED" },
  ],
  ["one that always redirects to itself", { "10.0.0.2": ["redirect", "10.0.0.2:7000"] }, { kind: "later" }],
  ["an empty node", { "10.0.0.2": ["empty", true, "host"] }, { kind: "empty", isFirst: true, hostId: "host" }],
  // A member has responded, so the cluster exists, and the joining node must not conclude that it is empty.
  [
    "one whose leader has lost its disk",
    { "10.0.0.2": ["redirect", "10.0.0.3:7000"], "10.0.0.3": ["empty", true, "host"] },
    { kind: "later" },
  ],
  [
    "one that redirects to an IPv6 address, which has no brackets",
    { "10.0.0.2": ["redirect", "fd00::3:7001"], "fd00::3": ["refused", "from the leader"] },
    { kind: "refused", reason: "from the leader" },
  ],
  ["an unreachable address", {}, { kind: "silent" }],
  ["one whose welcome is invalid JSON", { "10.0.0.2": ["welcome", 3, "{"] }, { kind: "later" }],
  ["one that redirects to an invalid address", { "10.0.0.2": ["redirect", ":"] }, { kind: "later" }],
  ["one that sends an unknown message", { "10.0.0.2": ["hm"] }, { kind: "later" }],
] as const)("a join request to %s", async (_whom, answers, expected) => {
  const { network } = networkOf(
    Object.fromEntries(
      Object.entries(answers).map(([address, message]) => [address, encodeControl(message as readonly string[])]),
    ),
  )
  expect(await askToJoin({ config: CONFIG, hostId: "own", network }, "10.0.0.2")).toMatchObject(expected)
})

test("a join request survives a round trip, and nothing else is parsed as one", async () => {
  const { network, questions } = networkOf({})
  await askToJoin({ config: CONFIG, hostId: "own", network }, "10.0.0.2")
  const [question] = questions as [Buffer]
  expect(readJoinRequest(question)).toMatchObject({
    tokens: 16,
    isFirst: true,
    node: { hostId: "own", listenAddress: "10.0.0.1", listenPort: 7000 },
  })
  for (let length = 0; length < question.length; length++)
    expect(readJoinRequest(question.subarray(0, length))).toBeNull()
  for (const wrong of [
    ["join"],
    ["join", "null", 16, true],
    ["join", "{", 16, true],
    ["join", "{}", 16, true],
    ["leave", "{}", 16, true],
  ])
    expect(readJoinRequest(encodeControl(wrong))).toBeNull()
})

test("a join request with a malformed descriptor or too many tokens is ignored", () => {
  const read = (fields: object, tokens = 16): unknown =>
    readJoinRequest(
      encodeControl(["join", JSON.stringify({ ...describeSelf(CONFIG, "own"), ...fields }), tokens, true]),
    )
  expect(read({})).not.toBeNull()
  expect(read({}, 2 ** 30)).toBeNull()
  const wrong = [
    { listenAddress: "a\nb" },
    { listenPort: 70_000 },
    { listenPort: 1.5 },
    { nativeAddress: null },
    { nativePort: -1 },
    { dataCenter: 1 },
    { rack: {} },
    { node: 2 ** 40 },
    { node: "2" },
    { releaseVersion: 5 },
  ]
  for (const fields of wrong) expect(read(fields), JSON.stringify(fields)).toBeNull()
})
