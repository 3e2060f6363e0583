import { expect, test } from "vitest"
import { ByteReader, ByteWriter } from "../../data/support/bytes.ts"
import { LinkMeter } from "./link-meter.ts"

function fieldsOf(meter: LinkMeter, nowMs: number): ByteReader {
  const out = new ByteWriter(12)
  meter.write(out, nowMs)
  return new ByteReader(out.take(), 0)
}

test.each([0, 2 ** 30 - 100, 2 ** 40 + 0.5])("the round trip omits the wait at the peer, from %d ms", (startMs) => {
  const [own, peer] = [new LinkMeter(), new LinkMeter()]
  peer.read(fieldsOf(own, startMs), 7000)
  expect(peer.roundTripMs).toBeNull()
  own.read(fieldsOf(peer, 7150), startMs + 190)
  expect(own.roundTripMs).toBe(40)
})

test("a lost heartbeat counts once, and reordering or a restart of the peer does not", () => {
  const [own, peer] = [new LinkMeter(), new LinkMeter()]
  const receive = (...heartbeats: ByteReader[]): boolean => {
    for (const each of heartbeats) own.read(each, 0)
    return own.takeLoss()
  }
  const next = (count: number): ByteReader[] => Array.from({ length: count }, () => fieldsOf(peer, 0))
  expect(receive(...next(100))).toBe(false)
  expect(receive(...next(3).toReversed())).toBe(false)
  expect([receive(...next(2).slice(1)), receive(...next(1))]).toEqual([true, false])
  expect(receive(fieldsOf(new LinkMeter(), 0))).toBe(false)
})
