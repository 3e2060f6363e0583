// The layout of a memtable's records in its slabs (slab.ts). Links and counts are native 32-bit integers ("int n" is
// the nth from the start of the record). Keys and rows are bytes.
//
//   partition   int 0    next partition with the same token but a different key, in key order
//               int 1    key size in the low 16 bits; bit 16 is set if the rows are chunked
//               int 2    rows: none, or the address of the only row, of a vector, or of a chunk directory
//               int 3    number of rows (distinct clusterings)
//               int 4    address of the extras; 0 for most partitions
//               byte 20  key
//   row         int 0    next older fragment of the same row
//               int 1    number of fragments from this one down to and including the result of the last merge
//               byte 8   the row, encoded as in row-format.ts
//   vector      int 0    capacity; followed by the addresses of the rows in clustering order
//   directory   int 0    capacity
//               int 1    number of chunks; followed by their addresses
//   chunk       int 0    number of rows; followed by room for CHUNK_ROWS addresses, and for as many abbreviated keys
//   extras      int 0    static row
//               int 1    first range tombstone
//               int 2    number of range tombstones
//               int 3    1 if there is a partition deletion
//               int 4-6  the deletion's timestamp and local deletion time
//               int 7    number of range tombstones left by the last rewrite into disjoint ranges
//               int 8    number of such rewrites
//   range tombstone
//               int 0    next range tombstone
//               byte 8   the tombstone, encoded as in row-format.ts
//
// A fragment is one write to a row, or a merge of several. A partition with one row needs no vector: it takes 20 bytes,
// its key and the row.
export const PARTITION = {
  next: 0,
  key: 1,
  rows: 2,
  count: 3,
  extras: 4,
  keyByte: 20,
  chunkedBit: 0x10000,
  keyMask: 0xffff,
} as const
export const ROW = { next: 0, fragments: 1, byte: 8 } as const
export const VECTOR = { capacity: 0, rows: 1 } as const
export const DIRECTORY = { capacity: 0, count: 1, chunks: 2 } as const
export const CHUNK = { count: 0, rows: 1 } as const
export const EXTRAS = {
  static: 0,
  tombstones: 1,
  tombstoneCount: 2,
  deleted: 3,
  timestampHigh: 4,
  timestampLow: 5,
  localDeletionTime: 6,
  rewrittenCount: 7,
  rewrites: 8,
  bytes: 40,
} as const

/** The maximum number of rows in a chunk. A chunk takes 2 KiB. */
export const CHUNK_ROWS = 255
/** A row's fragments are merged when a write would bring their number to this. */
export const MAX_FRAGMENTS = 4
/**
 * A merge leaves out a much larger, older fragment only if it exceeds this size, so a small row never has MAX_FRAGMENTS
 * fragments.
 */
export const SMALL_FRAGMENT_BYTES = 1024
