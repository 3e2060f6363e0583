// A replica's response to a vector search (ReadCommand.nearestKeys): the primary keys of its nearest rows. Big-endian.
//
//   f64  bound      an upper bound on the similarity of the rows that are not listed
//   then for each row: f64 similarity, i64 token, u16 keySize, key, u16 size, clustering
//
// An empty response means that the replica cannot run the search. Versions: negotiated by the transport's handshake; 1
// is the current one.
import { ByteReader, type ByteWriter } from "../../data/support/bytes.ts"
import type { LocalStore, NearestRows } from "../../data/store/local-store.ts"
import type { TableId } from "../../data/schema/schema.ts"
import {
  type NearestCandidate,
  type Nearest,
  decodeCandidate,
  encodeCandidateKey,
} from "../../data/indexes/vector-similarity.ts"
import type { Buffer } from "../../runtime/pure.ts"

/** Runs the search on the local store and encodes the result. */
export async function writeNearest(
  store: LocalStore,
  table: TableId,
  nearest: Nearest,
  out: ByteWriter,
): Promise<void> {
  const rows = await store.nearest(table, nearest)
  if (rows === null) return
  writeDouble(rows.bound, out)
  for (const { similarity, token, key, clustering } of rows.places) {
    writeDouble(similarity, out)
    encodeCandidateKey(token, key, clustering, out)
  }
}

/** Decodes a response. Returns null if the replica could not run the search. Throws CorruptionError. */
export function readNearest(response: Buffer): NearestRows | null {
  if (response.length === 0) return null
  const reader = new ByteReader(response)
  const bound = reader.bytes(8, "bound").readDoubleBE()
  const places: NearestCandidate[] = []
  while (reader.remaining > 0) places.push(decodeCandidate(reader, reader.bytes(8, "similarity").readDoubleBE()))
  return { places, bound }
}

function writeDouble(value: number, out: ByteWriter): void {
  const at = out.grow(8)
  out.buffer.writeDoubleBE(value, at)
}
