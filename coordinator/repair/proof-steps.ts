// A replica's side of the steps of a repair's proof (repair-proofs.ts), and their encoding. A step follows a request for
// 0 leaves (digest-exchange.ts). Big-endian.
//
//   step     u8 PROOF_STEP, u32 the repair's id, u32 the epoch of the range's owners, u32 limit (seconds)
//   answer   u32 the range's bound (seconds, or 0), u32 limit (seconds)
//
// The answer to `confirm` has the new bound.
//
// A limit is the time of the oldest unfinished conditional update, or the u32 maximum. That update may still be written,
// so the proof must not cover the tombstones that came after it. A replica that cannot store writes also limits the proof
// to the table's purge mark.
import type { ByteReader, ByteWriter } from "../../data/support/bytes.ts"
import { type LocalStore, allDurable } from "../../data/store/local-store.ts"
import type { Epoch, TableSchema } from "../../data/schema/schema.ts"
import type { TokenRange } from "../../data/ring/topology.ts"
import type { RepairProofs } from "./repair-proofs.ts"

export const PROOF_STEP = { open: 1, sync: 2, confirm: 3 } as const
const NO_LIMIT = 0xffffffff

export interface ProofStep {
  readonly step: number
  readonly id: number
  readonly since: Epoch
  readonly limitSeconds: number
}

export interface ProofAnswer {
  readonly boundSeconds: number
  readonly limitSeconds: number
  /** In the answer to `open`: the replica cannot store writes. It is sent as a flag of the response. */
  readonly isFull?: boolean
}

export interface ProofStepDeps {
  readonly proofs: RepairProofs
  readonly store: LocalStore
  /** Resolves when all writes started so far have been applied or rejected. */
  writesSettled(): Promise<void>
  /** When this node's oldest unfinished conditional update of the table was first proposed, or Infinity. */
  oldestUnfinishedSeconds(table: TableSchema): Promise<number>
}

/** Carries out a step. Resolves with null if the proof is void on this replica. */
export async function takeStep(
  { proofs, store, writesSettled, oldestUnfinishedSeconds }: ProofStepDeps,
  table: TableSchema,
  range: TokenRange,
  { step, id, since, limitSeconds }: ProofStep,
): Promise<ProofAnswer | null> {
  const boundSeconds = proofs.boundOf(table.id, range)
  if (step === PROOF_STEP.open) {
    const opened = proofs.open(table, range, id, since)
    if (opened === null) return null
    const unfinishedSeconds = await oldestUnfinishedSeconds(table)
    return { boundSeconds, limitSeconds: Math.min(opened.limitSeconds, unfinishedSeconds), isFull: opened.isFull }
  }
  if (step === PROOF_STEP.confirm)
    return proofs.confirm(table.id, id, limitSeconds)
      ? { boundSeconds: proofs.boundOf(table.id, range), limitSeconds }
      : null
  // A write that was accepted long ago may still be waiting for the store. It must meet its tombstone before a purge.
  await writesSettled()
  await allDurable(store)
  return proofs.compared(table.id, id) ? { boundSeconds, limitSeconds } : null
}

export function writeStep({ step, id, since, limitSeconds }: ProofStep, out: ByteWriter): void {
  out.uint8(step)
  out.uint32(id)
  out.uint32(since)
  out.uint32(Math.min(limitSeconds, NO_LIMIT))
}

export function readStep(reader: ByteReader): ProofStep {
  return {
    step: reader.uint8("step"),
    id: reader.uint32("id"),
    since: reader.uint32("since"),
    limitSeconds: reader.uint32("limit"),
  }
}

export function writeAnswer({ boundSeconds, limitSeconds }: ProofAnswer, out: ByteWriter): void {
  out.uint32(boundSeconds)
  out.uint32(Math.min(limitSeconds, NO_LIMIT))
}

export function readAnswer(reader: ByteReader): ProofAnswer {
  return { boundSeconds: reader.uint32("bound"), limitSeconds: reader.uint32("limit") }
}
