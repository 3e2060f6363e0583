// Tests the frame codec of the internode transport: golden bytes, round trips and the detection of corruption.
import * as fs from "node:fs"
import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import type { Lane } from "./network.ts"
import { LANE } from "./network.ts"
import { crc32 } from "./pure.ts"
import {
  Frame,
  FRAME_OVERHEAD,
  FRAME_SIZE,
  FrameError,
  MAX_FRAME_SIZE,
  compressFrame,
  decompressFrame,
  frameOf,
  readFrame,
} from "./real/network-frame.ts"
import { encodeHandshake, readHandshake } from "./real/network-handshake.ts"

/** Reads the bytes of an annotated hexdump, ignoring everything after a "#" on each line. */
function golden(name: string): Buffer {
  const lines = fs.readFileSync(new URL(`./testdata/${name}.hex`, import.meta.url), "utf8").split("\n")
  return Buffer.from(lines.map((line) => line.replace(/#.*/, "").replaceAll(" ", "")).join(""), "hex")
}

function read(bytes: Buffer): { lane: Lane; messages: string[] } {
  const messages: string[] = []
  let lane: Lane = LANE.control
  readFrame(bytes, (frameLane, message) => {
    lane = frameLane
    messages.push(message.toString("latin1"))
  })
  return { lane, messages }
}

function build(lane: Lane, messages: readonly Uint8Array[]): Buffer {
  const frame = new Frame()
  for (const message of messages) frame.add(message)
  return Buffer.from(frame.seal(lane))
}

const HANDSHAKE = {
  clusterName: "test",
  self: 3,
  hostId: "5bc7e6a2-5d0b-4c54-9d3a-2f0f1b4c8e11",
  incarnation: 1_735_689_600_000_123,
  clusterId: "0f5c1c5e-7c11-4c1e-8a39-6f1f7f6f2a10",
  address: "10.0.0.3",
  port: 7000,
}

describe("frame", () => {
  it("matches the golden file", () => {
    const bytes = build(
      LANE.data,
      ["first", "", "2nd"].map((text) => Buffer.from(text)),
    )
    expect(bytes.toString("hex")).toBe(golden("network-frame").toString("hex"))
    expect(read(golden("network-frame"))).toEqual({ lane: LANE.data, messages: ["first", "", "2nd"] })
  })

  it("holds one message if it exceeds the standard size, whatever its capacity", () => {
    const frame = new Frame(2 * FRAME_SIZE)
    frame.add(Buffer.alloc(FRAME_SIZE))
    expect(frame.hasRoom(1)).toBe(false)
  })

  it("round-trips any messages", async () => {
    const lane = fc.constantFrom<Lane>(0, 1, 2)
    await fc.assert(
      fc.property(
        lane,
        fc.array(fc.uint8Array({ maxLength: 300 }), { minLength: 1, maxLength: 50 }),
        (lane, messages) => {
          const seen = read(build(lane, messages))
          expect(seen).toEqual({ lane, messages: messages.map((message) => Buffer.from(message).toString("latin1")) })
        },
      ),
    )
  })

  it("is rejected without delivering a message if truncated or if any bit is flipped", () => {
    const whole = golden("network-frame")
    const never = (): never => {
      throw new Error("delivered")
    }
    for (let length = 0; length < whole.length; length++)
      expect(() => readFrame(whole.subarray(0, length), never)).toThrow(FrameError)
    for (let bit = 0; bit < whole.length * 8; bit++) {
      const damaged = Buffer.from(whole)
      damaged[bit >> 3]! ^= 1 << (bit & 7)
      expect(() => readFrame(damaged, never)).toThrow(FrameError)
    }
    expect(() => readFrame(Buffer.concat([whole, Buffer.alloc(1)]), never)).toThrow(FrameError)
  })

  it.each([
    ["another version", (bytes: Buffer) => bytes.writeUInt8(2, 0), "frame version 2, 1 expected"],
    ["an unknown lane", (bytes: Buffer) => bytes.writeUInt8(3, 1), "lane 3"],
    ["too large a count", (bytes: Buffer) => bytes.writeUInt16BE(4, 2), "1 messages more than the frame holds"],
    ["too small a count", (bytes: Buffer) => bytes.writeUInt16BE(2, 2), "7 bytes after the last message"],
    ["a count of zero", (bytes: Buffer) => bytes.writeUInt16BE(0, 2), "20 bytes after the last message"],
    [
      "too long a message",
      (bytes: Buffer) => bytes.writeUInt32BE(0xffffffff, 4),
      "a message of 4294967295 bytes, 16 are left",
    ],
  ])("is rejected for %s, even with a valid CRC", (_name, change, reason) => {
    const bytes = golden("network-frame")
    change(bytes)
    bytes.writeUInt32BE(crc32(bytes.subarray(0, -4)), bytes.length - 4)
    expect(() => readFrame(bytes, () => {})).toThrow(reason)
  })

  it("holds at most FRAME_SIZE bytes, and can be reused", () => {
    const frame = new Frame()
    let count = 0
    for (; frame.hasRoom(1000); count++) frame.add(Buffer.alloc(1000, count))
    expect(frame.seal(LANE.bulk).length).toBeLessThanOrEqual(FRAME_SIZE)
    expect(frame.messageBytes).toBe(count * 1000)
    expect(count).toBe(65)
    frame.reset()
    expect(frame.isEmpty).toBe(true)
    frame.add(Buffer.from("again"))
    expect(read(frame.seal(LANE.control)).messages).toEqual(["again"])
  })

  it("exceeds FRAME_SIZE to hold a single large message", () => {
    const message = Buffer.alloc(FRAME_SIZE * 3, 7)
    const bytes = frameOf(LANE.bulk, message)
    expect(bytes.length).toBe(message.length + FRAME_OVERHEAD)
    expect(read(bytes).messages[0]?.length).toBe(message.length)
  })
})

describe("handshake", () => {
  it("matches the golden file", () => {
    expect(encodeHandshake(HANDSHAKE).toString("hex")).toBe(golden("network-handshake").toString("hex"))
    expect(readHandshake(golden("network-handshake"), { ...HANDSHAKE, self: 1 })).toEqual({ ...HANDSHAKE, version: 6 })
  })

  it("reports which field does not match", () => {
    const own = { ...HANDSHAKE, self: 1 }
    expect(readHandshake(encodeHandshake({ ...HANDSHAKE, clusterName: "other" }), own)).toBe(
      'cluster name "other", ours is "test"',
    )
    expect(readHandshake(encodeHandshake(HANDSHAKE, 4, 4), own)).toBe(
      "a release too old for a rolling upgrade, with transport version 4",
    )
    expect(readHandshake(encodeHandshake(HANDSHAKE, 5, 4), own)).toEqual({ ...HANDSHAKE, version: 5 })
    // The next release is still compatible with this one, but the release after it is not.
    expect(readHandshake(encodeHandshake(HANDSHAKE, 7, 6), own)).toEqual({ ...HANDSHAKE, version: 7 })
    expect(readHandshake(encodeHandshake(HANDSHAKE, 8, 7), own)).toBe("transport version 8, ours is 6")
    expect(readHandshake(encodeHandshake({ ...HANDSHAKE, clusterId: "another" }), own)).toBe(
      `cluster id another, ours is ${own.clusterId}`,
    )
    // A node that has not joined yet has no cluster id.
    expect(readHandshake(encodeHandshake({ ...HANDSHAKE, clusterId: "" }), own)).toMatchObject({ self: 3 })
    expect(readHandshake(encodeHandshake(HANDSHAKE), { ...own, clusterId: "" })).toMatchObject({ self: 3 })
  })

  it("rejects malformed bytes", () => {
    const whole = encodeHandshake(HANDSHAKE)
    for (let length = 0; length < whole.length; length++)
      expect(typeof readHandshake(whole.subarray(0, length), HANDSHAKE)).toBe("string")
    const wrong = [-1, 1.5, 2 ** 60].map((self) => encodeHandshake({ ...HANDSHAKE, self }))
    for (const bytes of [
      Buffer.from("GET / HTTP/1.1"),
      Buffer.alloc(5000),
      Buffer.from([0x81, 0xa1, 0x61, 1]),
      ...wrong,
    ]) {
      expect(typeof readHandshake(bytes, HANDSHAKE)).toBe("string")
    }
  })
})

describe("a compressed frame", () => {
  const TEXT = "x".repeat(200)

  it("has the golden bytes", () => {
    const whole = golden("network-frame-compressed")
    expect(compressFrame(frameOf(LANE.data, Buffer.from(TEXT))).toString("hex")).toBe(whole.toString("hex"))
    expect(read(decompressFrame(whole))).toEqual({ lane: LANE.data, messages: [TEXT] })
  })

  it("is rejected if truncated, and delivers nothing else if any bit is flipped", () => {
    const whole = golden("network-frame-compressed")
    for (let length = 0; length < whole.length; length++)
      expect(() => read(decompressFrame(whole.subarray(0, length)))).toThrow(FrameError)
    for (let bit = 0; bit < 8 * whole.length; bit++) {
      const damaged = Buffer.from(whole)
      damaged[bit >> 3]! ^= 1 << (bit & 7)
      let outcome: unknown
      try {
        outcome = read(decompressFrame(damaged))
      } catch (error) {
        outcome = error
      }
      // A block does not use all of its bits.
      if (!(outcome instanceof FrameError)) expect(outcome).toEqual({ lane: LANE.data, messages: [TEXT] })
    }
  })

  it("expands to the largest frame at most, and to no more than its block can hold", () => {
    const ofSize = (size: number): Buffer => compressFrame(frameOf(LANE.bulk, Buffer.alloc(size - FRAME_OVERHEAD)))
    expect(decompressFrame(ofSize(MAX_FRAME_SIZE)).length).toBe(MAX_FRAME_SIZE)
    expect(() => decompressFrame(ofSize(MAX_FRAME_SIZE + 1))).toThrow("that declares")
    const boasting = golden("network-frame-compressed")
    boasting.writeUInt32LE(FRAME_SIZE, 1)
    expect(() => decompressFrame(boasting)).toThrow("that declares")
  })
})
