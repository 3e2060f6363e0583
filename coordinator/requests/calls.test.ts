import { expect, test } from "vitest"
import type { Network } from "../../runtime/network.ts"
import { Buffer } from "../../runtime/pure.ts"
import { throwBug } from "../../runtime/simulated/loud-bugs.ts"
import { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { type CallOptions, Calls } from "./calls.ts"
import { MessageRouter, VERB } from "./messages.ts"

/** One process of node 1. A request holds one byte, and `respond` echoes it. */
function startProcess(name: string, isLinked = true) {
  const clock = new SimulatedClock()
  const sent: Buffer[] = []
  const network: Network = {
    self: 1,
    send: (_to, _lane, bytes) => isLinked && sent.push(Buffer.from(bytes)) > 0,
    start: () => undefined,
    stop: () => Promise.resolve(),
  }
  const router = new MessageRouter(network, () => 0, throwBug)
  const deps = { router, clock, random: new SimulatedRandom(name), reportBug: throwBug }
  const calls = new Calls(deps, VERB.scrubAnswer, ({ bytes, at }) => bytes[at])
  const results: unknown[] = []
  return {
    clock,
    sent,
    results,
    call: (byte: number, options?: CallOptions<number>) =>
      void calls
        .call(2, 5000, (id) => router.begin(VERB.scrub, 0, id).uint8(byte), options)
        .then((response) => results.push([byte, response])),
    respond: (request?: Buffer) => router.deliver(2, Buffer.from(request as Buffer).fill(VERB.scrubAnswer, 0, 1)),
  }
}

test("each call gets its own response once, or null at its timeout", async () => {
  const { clock, sent, results, call, respond } = startProcess("a")
  for (const byte of [1, 2, 3]) call(byte)
  for (const index of [2, 0, 2]) respond(sent[index])
  await clock.run(4999)
  expect(results.join(" ")).toBe("3,3 1,1")
  await clock.run(5001)
  respond(sent[1])
  expect(results.slice(2)).toEqual([[2, null]])
})

test("a response to the previous process answers no call", async () => {
  const [before, after] = [startProcess("a"), startProcess("b")]
  before.call(1)
  after.call(2)
  after.respond(before.sent[0])
  await after.clock.run(5001)
  expect(after.results).toEqual([[2, null]])
})

test("a call ends before its timeout if it cannot be sent, or becomes hopeless", async () => {
  const unlinked = startProcess("a", false)
  unlinked.call(1)
  await unlinked.clock.run(1)
  expect(unlinked.results).toEqual([[1, null]])
  const { clock, results, call } = startProcess("b")
  call(2, { isHopeless: () => clock.monotonicMs() > 1200 })
  await clock.run(1200)
  expect(results).toEqual([])
  await clock.run(2000)
  expect(results).toEqual([[2, null]])
})
