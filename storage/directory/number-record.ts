// A small file of numbers that describe another file. Its name is fixed, so a copy that is restored over the directory
// replaces both. It is overwritten in place without a sync, and any other content counts as absent. Big-endian.
//
//   0    f64  numbers   N of them
//   8N   u32  crc       of the numbers
import { type Disk, readWhole } from "../../runtime/disk.ts"
import { Buffer, crc32 } from "../../runtime/pure.ts"

/** Returns null if the record is missing or torn. Throws DiskError. */
export function readNumbers(disk: Disk, path: string, count: number): number[] | null {
  if (!disk.exists(path)) return null
  const bytes = readWhole(disk, path)
  const end = 8 * count
  if (bytes.length < end + 4 || bytes.readUInt32BE(end) !== crc32(bytes.subarray(0, end))) return null
  return Array.from({ length: count }, (_, index) => bytes.readDoubleBE(8 * index))
}

/** Throws DiskError. */
export function writeNumbers(disk: Disk, path: string, numbers: readonly number[]): void {
  const end = 8 * numbers.length
  const bytes = Buffer.alloc(end + 4)
  for (const [index, number] of numbers.entries()) bytes.writeDoubleBE(number, 8 * index)
  bytes.writeUInt32BE(crc32(bytes.subarray(0, end)), end)
  const file = disk.writeFile(path)
  try {
    file.write(bytes, 0)
  } finally {
    file.close()
  }
}
