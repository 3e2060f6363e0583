// Encodes the size of an encoded clustering. The clustering values may total 65,535 bytes, and each has a four-byte
// length, so the size does not always fit in 16 bits. An item is an encoded row or range tombstone (row-format.ts).
//
//   in the header of an item                   u24 at offset 5
//   elsewhere, in front of the clustering      u16 size; or u16 1, then u32 size (no clustering is one byte long)
import { type ByteReader, type ByteWriter, readUint16, readUint32, writeUint16 } from "../support/bytes.ts"

/** The longest encoded clustering that every release can read. */
const MAX_SHORT_CLUSTERING = 0xffff
const ESCAPE = 1

/** Reads the clustering size from an item header. REQUIRES: `at` is the start of an item. */
export function itemClusteringSize(bytes: Uint8Array, at: number): number {
  return ((bytes[at + 5] as number) << 16) | ((bytes[at + 6] as number) << 8) | (bytes[at + 7] as number)
}

export function setItemClusteringSize(bytes: Uint8Array, at: number, size: number): void {
  bytes[at + 5] = size >>> 16
  writeUint16(bytes, at + 6, size & 0xffff)
}

/** Appends the size prefix that precedes a clustering outside an item header. */
export function writeClusteringSize(out: ByteWriter, size: number): void {
  const isShort = size <= MAX_SHORT_CLUSTERING && size !== ESCAPE
  out.uint16(isShort ? size : ESCAPE)
  if (!isShort) out.uint32(size)
}

/** Reads a size prefix that `writeClusteringSize` wrote. Throws CorruptionError. */
export function readClusteringSize(reader: ByteReader, what: string): number {
  const size = reader.uint16(what)
  return size === ESCAPE ? reader.uint32(what) : size
}

/** Returns the start offset of the clustering whose size prefix is at `at`. */
export function sizedClusteringStart(bytes: Uint8Array, at: number): number {
  return readUint16(bytes, at) === ESCAPE ? at + 6 : at + 2
}

/** Returns the end offset of the clustering whose size prefix is at `at`. */
export function sizedClusteringEnd(bytes: Uint8Array, at: number): number {
  const size = readUint16(bytes, at)
  return size === ESCAPE ? at + 6 + readUint32(bytes, at + 2) : at + 2 + size
}
