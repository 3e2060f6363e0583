// A mutation on its way to a node, the payload of the verbs in SOURCES. Big-endian, behind the envelope of requests/messages.ts.
//
//   offset  field
//   0       u32  needed    the node's metadata must be this new: the last change of the tables and of the range
//   4       u32  madeAt    epoch of what the mutation says
//   8       mutation       mutation.ts
//
// The envelope's epoch is that of the route: who owns the range was looked up then. Hints, repairs and batches are sent much
// later than they were made, so the two differ.
//
// The envelope's flags are the consistency level at which synchronous views must have the mutation; 0 (ANY): they are not waited for.
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import type { ByteWriter } from "../../data/bytes.ts"
import type { ApplySource } from "../../data/local-store.ts"
import type { Epoch } from "../../data/schema.ts"
import { type Message, type MessageRouter, VERB } from "../requests/messages.ts"

export const WRITE_HEAD_SIZE = 8

/** What the store is told of where a mutation comes from. */
export const SOURCES: ReadonlyMap<number, ApplySource> = new Map<number, ApplySource>([
  [VERB.write, "replica"],
  [VERB.hint, "hint"],
  [VERB.readRepair, "read_repair"],
  [VERB.batchLog, "batch"],
  [VERB.paxosCommit, "replica"],
])

/** Starts a message; the mutation is to follow. */
export function beginWrite(
  router: MessageRouter,
  verb: number,
  requestId: number,
  needed: Epoch,
  madeAt: Epoch,
  patienceMs: number,
  viewLevel: Consistency = CONSISTENCY.any,
): ByteWriter {
  const out = router.begin(verb, viewLevel, requestId, patienceMs)
  out.uint32(needed)
  out.uint32(madeAt)
  return out
}

export function madeAtOf({ bytes, at }: Message): Epoch {
  return bytes.readUInt32BE(at + 4)
}

export function viewLevelOf({ flags }: Message): Consistency {
  return flags as Consistency
}
