import { expect, test } from "vitest"
import type { Clock } from "../clock.ts"
import { LANE } from "../network.ts"
import { RealClock } from "./real-clock.ts"
import { WsNetwork } from "./ws-network.ts"

const ADDRESS = "127.0.0.1"

function networkOf(self: number, clock: Clock): WsNetwork {
  return new WsNetwork({
    self,
    hostId: `host-${self}`,
    clusterName: "test",
    clusterId: "one",
    incarnation: 1,
    listenAddress: ADDRESS,
    broadcastAddress: ADDRESS,
    listenPort: 0,
    maxQueueBytes: 1_000_000,
    clock,
    isTesting: true,
  })
}

test("a link drops only the queued messages whose timeout has expired", async () => {
  const clock = new RealClock()
  let passedMs = 0
  const later: Clock = {
    nowMicros: () => clock.nowMicros(),
    monotonicMs: () => clock.monotonicMs() + passedMs,
    cancel: (timer) => clock.cancel(timer),
    setIdle: (isIdle) => clock.setIdle(isIdle),
    atTurnEnd: (fn) => clock.atTurnEnd(fn),
    sleep: (delayMs) => clock.sleep(delayMs),
    after: (delayMs, fn) => clock.after(delayMs, fn),
    every: (periodMs, fn) => clock.every(periodMs, fn),
  }
  const [receiver, sender] = [networkOf(1, clock), networkOf(2, later)]
  const received: number[] = []
  const { promise: isAllThere, resolve } = Promise.withResolvers<void>()
  receiver.start({
    message: (_from, _lane, bytes) => void (received.push(bytes.length) === 3 && resolve()),
    link: () => undefined,
  })
  sender.setPeers([{ node: 1, hostId: "host-1", address: ADDRESS, port: (await receiver.listen()).port }])
  await new Promise<void>((up) => {
    sender.start({ message: () => undefined, link: () => up() })
  })
  // Each message is large enough for a frame of its own. The last frame is never expired, because newer messages could
  // still be added to it.
  const sizes = [
    [70_001, 1000],
    [70_002, 5000],
    [70_003, 1000],
    [70_004, 0],
    [70_005, 1000],
  ] as const
  for (const [size, timeoutMs] of sizes) expect(sender.send(1, LANE.data, Buffer.alloc(size), timeoutMs)).toBe(true)
  passedMs = 2000
  await isAllThere
  expect(received).toEqual([70_002, 70_004, 70_005])
  expect(sender.linkStats()[0]?.outgoing).toMatchObject({ sentCount: 3, expiredCount: 2, expiredBytes: 140_004 })
  await Promise.all([receiver.stop(), sender.stop()])
})
