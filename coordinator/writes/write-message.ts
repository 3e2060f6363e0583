// The payload of a message that carries a mutation, for the verbs in SOURCES. Big-endian. It follows the envelope of
// requests/messages.ts.
//
//   offset  field
//   0       u32  needed    the metadata epoch that the replica needs: the last change of the tables or the range
//   4       u32  created   the epoch at which the mutation was created
//   8       mutation       mutation.ts
//
// An epoch is a position in the log of schema and membership changes. The replica discards updates that were created
// before their table's last TRUNCATE. The envelope's epoch is the one at which the sender looked up the range's owners.
// It differs from the creation epoch for hints, repairs and batches, which may be sent long after they were created.
//
// The envelope's flags hold the consistency level at which synchronous views must have the mutation. With 0 (ANY), the
// replica does not wait for them. From FEATURE_LEVEL.purgeProof, the top bit marks the rows of `nodetool import`.
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import type { ByteWriter } from "../../data/bytes.ts"
import type { ApplySource } from "../../data/local-store.ts"
import type { Epoch } from "../../data/schema.ts"
import { type Message, type MessageRouter, VERB } from "../requests/messages.ts"

export const WRITE_HEAD_SIZE = 8
export const IMPORT_FLAG = 0x80

/** Maps each write verb to the source that is passed to the store. */
export const SOURCES: ReadonlyMap<number, ApplySource> = new Map<number, ApplySource>([
  [VERB.write, "replica"],
  [VERB.hint, "hint"],
  [VERB.readRepair, "read_repair"],
  [VERB.batchLog, "batch"],
  [VERB.paxosCommit, "replica"],
])

/** Starts a write message. The caller appends the mutation. */
export function beginWrite(
  router: MessageRouter,
  verb: number,
  requestId: number,
  needed: Epoch,
  createdEpoch: Epoch,
  timeoutMs: number,
  flags: number = CONSISTENCY.any,
): ByteWriter {
  const out = router.begin(verb, flags, requestId, timeoutMs)
  out.uint32(needed)
  out.uint32(createdEpoch)
  return out
}

export function createdEpochOf({ bytes, at }: Message): Epoch {
  return bytes.readUInt32BE(at + 4)
}

export function viewLevelOf({ flags }: Message): Consistency {
  return (flags & ~IMPORT_FLAG) as Consistency
}

export function isImported({ flags }: Message): boolean {
  return (flags & IMPORT_FLAG) !== 0
}
