// The frame format of the internode transport. A frame batches the messages sent to one peer on one lane during one
// event loop iteration, and is sent as one binary WebSocket message. A lane is a traffic class with its own queue.
// Integers are big-endian.
//
//   offset  field
//   0       u8   version    1
//   1       u8   lane       LANE: 0 control, 1 data, 2 bulk
//   2       u16  count      messages in the frame, at least 1
//   4       count times:
//             u32  length
//             ...  the message
//   end-4   u32  crc        CRC-32 of everything before it
//
// A frame is at most FRAME_SIZE bytes, or holds exactly one message of up to MAX_MESSAGE_SIZE. WebSocket carries the
// length of the frame. No message is delivered unless the whole frame is valid, and an invalid frame closes the
// connection.
//
// A frame of version 2 is a compressed frame of version 1. The sender chooses for each frame, and compresses only if the
// peer's handshake (network-handshake.ts) shows that the peer reads version 2.
//
//   0       u8   version    2
//   1       u32  size       of the frame of version 1, little-endian; at most MAX_FRAME_SIZE
//   5       ...  that frame with its CRC, as one LZ4 block
//
// Example: two messages "a" and "bc" on the data lane:
//   01 01 0002 | 00000001 61 | 00000002 6263 | crc
//
// Drawbacks: both TCP and the CRC check the bytes. Each frame is compressed by itself, so a lone small message gains little.
import { type Lane, MAX_MESSAGE_SIZE } from "../network.ts"
import { crc32, nativeLz4 } from "../pure.ts"

export const FRAME_VERSION = 1
const COMPRESSED_VERSION = 2
const COMPRESSED_HEADER_SIZE = 5
/** Smaller frames, such as a heartbeat or an acknowledgement, are not worth compressing. */
const MIN_COMPRESSED_SIZE = 128
/** No LZ4 block expands by more than this factor. */
const MAX_LZ4_RATIO = 255
export const FRAME_SIZE = 64 * 1024
export { MAX_MESSAGE_SIZE }
const HEADER_SIZE = 4
const CRC_SIZE = 4
const MAX_COUNT = 0xffff
/** The bytes that a frame with one message needs in addition to the message. */
export const FRAME_OVERHEAD = HEADER_SIZE + 4 + CRC_SIZE
/** The largest valid frame, used as the WebSocket's payload limit. */
export const MAX_FRAME_SIZE = MAX_MESSAGE_SIZE + FRAME_OVERHEAD

/** Thrown for a corrupt or malformed frame. */
export class FrameError extends Error {
  override readonly name = "FrameError"
}

/** A frame being filled. Reusable after `reset`. */
export class Frame {
  /** The longest timeout of any message in the frame. A frame that has been queued for longer can be dropped. */
  maxTimeoutMs = 0
  /** The time at which the next frame of the lane was started, after which this one received no more messages. */
  completeSinceMs = Infinity
  readonly #buffer: Buffer
  #length = HEADER_SIZE
  #count = 0

  constructor(size = FRAME_SIZE) {
    this.#buffer = Buffer.allocUnsafeSlow(size)
  }

  get isEmpty(): boolean {
    return this.#count === 0
  }
  get count(): number {
    return this.#count
  }
  /** The total size of the messages, excluding the frame's overhead. */
  get messageBytes(): number {
    return this.#length - HEADER_SIZE - 4 * this.#count
  }
  get capacity(): number {
    return this.#buffer.length
  }
  hasRoom(messageSize: number): boolean {
    const limit = this.isEmpty ? this.capacity : Math.min(this.capacity, FRAME_SIZE)
    return this.#length + 4 + messageSize + CRC_SIZE <= limit && this.#count < MAX_COUNT
  }

  /** Copies the message. REQUIRES: `hasRoom`. */
  add(message: Uint8Array): void {
    const at = this.#length
    this.#buffer.writeUInt32BE(message.length, at)
    this.#buffer.set(message, at + 4)
    this.#length = at + 4 + message.length
    this.#count++
  }

  /** Writes the header and the CRC, and returns a view of the frame that is valid until `reset`. */
  seal(lane: Lane): Buffer {
    const buffer = this.#buffer
    buffer[0] = FRAME_VERSION
    buffer[1] = lane
    buffer.writeUInt16BE(this.#count, 2)
    buffer.writeUInt32BE(crc32(buffer.subarray(0, this.#length)), this.#length)
    return buffer.subarray(0, this.#length + CRC_SIZE)
  }

  reset(): void {
    this.#length = HEADER_SIZE
    this.#count = 0
    this.maxTimeoutMs = 0
    this.completeSinceMs = Infinity
  }
}

/** Encodes a frame with one message. */
export function frameOf(lane: Lane, message: Uint8Array): Buffer {
  const frame = new Frame(message.length + FRAME_OVERHEAD)
  frame.add(message)
  return frame.seal(lane)
}

/** Returns the compressed frame if that is smaller, and otherwise the frame itself. */
export function compressFrame(frame: Buffer): Buffer {
  if (frame.length < MIN_COMPRESSED_SIZE) return frame
  // The library puts the size in front of the block.
  const block = nativeLz4().compressSync(frame)
  return 1 + block.length < frame.length ? Buffer.concat([Uint8Array.of(COMPRESSED_VERSION), block]) : frame
}

/** Returns the frame of version 1 that the bytes hold, for `readFrame` to validate. Throws FrameError. */
export function decompressFrame(bytes: Buffer): Buffer {
  if (bytes[0] !== COMPRESSED_VERSION || bytes.length < COMPRESSED_HEADER_SIZE) return bytes
  const size = bytes.readUInt32LE(1)
  if (size > Math.min(MAX_FRAME_SIZE, MAX_LZ4_RATIO * bytes.length))
    throw new FrameError(`a compressed frame of ${bytes.length} bytes that declares ${size}`)
  const lz4 = nativeLz4()
  try {
    return lz4.uncompressSync(bytes.subarray(1))
  } catch {
    throw new FrameError(`a damaged compressed frame of ${bytes.length} bytes`)
  }
}

/**
 * Validates the frame, then calls `receive` for each message in order. If the frame is corrupt, throws FrameError
 * before the first call.
 */
export function readFrame(bytes: Buffer, receive: (lane: Lane, message: Buffer) => void): void {
  checkFrame(bytes)
  const lane = bytes[1] as Lane
  const end = bytes.length - CRC_SIZE
  let at = HEADER_SIZE
  while (at < end) {
    const from = at + 4
    at = from + bytes.readUInt32BE(at)
    receive(lane, bytes.subarray(from, at))
  }
}

function checkFrame(bytes: Buffer): void {
  if (bytes.length < FRAME_OVERHEAD)
    throw new FrameError(`a frame of ${bytes.length} bytes, at least ${FRAME_OVERHEAD} expected`)
  const end = bytes.length - CRC_SIZE
  if (crc32(bytes.subarray(0, end)) !== bytes.readUInt32BE(end))
    throw new FrameError(`wrong CRC over a frame of ${bytes.length} bytes`)
  if (bytes[0] !== FRAME_VERSION) throw new FrameError(`frame version ${bytes[0]}, ${FRAME_VERSION} expected`)
  const lane = bytes[1] as number
  if (lane > 2) throw new FrameError(`lane ${lane}`)
  let left = bytes.readUInt16BE(2)
  let at = HEADER_SIZE
  for (; left > 0; left--) {
    if (end - at < 4) throw new FrameError(`${left} messages more than the frame holds`)
    const length = bytes.readUInt32BE(at)
    if (length > end - at - 4) throw new FrameError(`a message of ${length} bytes, ${end - at - 4} are left`)
    at += 4 + length
  }
  if (at !== end) throw new FrameError(`${end - at} bytes after the last message`)
}
