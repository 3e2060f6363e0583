import { expect, test } from "vitest"
import { Scheduler } from "../../runtime/simulated/scheduler.ts"
import { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import { Buffer } from "../../runtime/pure.ts"
import { FAILURE } from "./failure.ts"
import { type Message, VERB } from "./messages.ts"
import { WaitingRequests } from "./waiting-requests.ts"

function request(verb: number, size: number, timeoutMs = 2000): Message {
  return { from: 2, verb, flags: 0, requestId: 1, epoch: 1, timeoutMs, bytes: Buffer.alloc(size), at: 14, trace: null }
}

test("reads may use half of the memory and writes all of it, each charged an extra kilobyte", () => {
  const all = new WaitingRequests(new SimulatedClock({ scheduler: new Scheduler() }), 10_000)
  const refused = expect.objectContaining({ code: FAILURE.overloaded })
  const begun = [0, 1, 2].map(() => all.begin(request(VERB.read, 976)))
  expect(() => all.admit(request(VERB.read, 976))).toThrow(refused)
  for (let count = 0; count < 2; count++) {
    all.admit(request(VERB.write, 976))
    begun.push(all.begin(request(VERB.write, 976)))
  }
  expect([all.bytes, all.count]).toEqual([10_000, 5])
  expect(() => all.admit(request(VERB.write, 1))).toThrow(refused)
  expect(all.droppedByVerb().get(VERB.write)).toMatchObject({ expired: 0, refused: 1 })
  expect(begun.map((waiting) => waiting.end())).toEqual([true, true, true, true, true])
  all.admit(request(VERB.read, 976))
  expect([all.bytes, all.count]).toEqual([0, 0])
})

test("a request that outwaits its sender's timeout is counted as expired; one without a timeout never expires", async () => {
  const clock = new SimulatedClock({ scheduler: new Scheduler() })
  const all = new WaitingRequests(clock)
  const [short, long, endless] = [1000, 3000, 0].map((timeoutMs) => all.begin(request(VERB.hint, 100, timeoutMs)))
  await clock.run(2000)
  expect([short?.leftMs, long?.leftMs, endless?.leftMs]).toEqual([-1000, 1000, Infinity])
  expect([short?.end(), long?.end(), endless?.end()]).toEqual([false, true, true])
  expect(all.droppedOf(2)).toEqual({ expired: 1, expiredBytes: 100, refused: 0 })
})

test("a node that has used all the memory does not lock out another", () => {
  const all = new WaitingRequests(new SimulatedClock({ scheduler: new Scheduler() }), 128_000)
  const other = { ...request(VERB.read, 976), from: 3 }
  all.begin(request(VERB.write, 128_000))
  expect(() => all.admit(request(VERB.write, 1))).toThrow()
  all.admit(other)
  const waiting = all.begin(other)
  expect(() => all.admit(other)).toThrow()
  waiting.end()
  all.admit(other)
})
