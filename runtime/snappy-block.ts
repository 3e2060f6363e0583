// Validates a Snappy block before the snappyjs library reads it. The library treats a four-byte length as signed, so a
// crafted block can make it loop forever. It also does not check that a block holds as many bytes as it declares.
//
// A block is its uncompressed size as a varint, followed by elements. The low two bits of an element's first byte give
// its type: 0 is a literal, and the others are copies of earlier bytes, whose distance follows in 1, 2 or 4 bytes.
// Integers are little-endian.

/** Longer literals have their length in the next 1 to 4 bytes. */
const SHORT_LITERAL = 60

export function isSnappyBlock(block: Buffer): boolean {
  let at = 0
  let declaredSize = 0
  for (let byte = 0x80; byte >= 0x80; at++) {
    if (at === block.length || at === 5) return false
    byte = block[at] as number
    declaredSize += (byte & 0x7f) * 2 ** (7 * at)
  }
  let size = 0
  while (at < block.length) {
    const kind = (block[at] as number) & 3
    const upper = (block[at++] as number) >> 2
    const width = kind === 0 ? Math.max(0, upper + 1 - SHORT_LITERAL) : 1 << (kind - 1)
    if (at + width > block.length) return false
    const operand = width === 0 ? upper : block.readUIntLE(at, width)
    at += width
    if (kind === 0) {
      at += operand + 1
      size += operand + 1
    } else {
      const distance = kind === 1 ? operand + ((upper >> 3) << 8) : operand
      if (distance === 0 || distance > size) return false
      size += kind === 1 ? (upper & 7) + 4 : upper + 1
    }
  }
  return at === block.length && size === declaredSize
}
