// The time up to which repair has covered a replica's deletions, which a read repair needs (old-deaths.ts). The coordinator
// may not be a replica, so each replica that is asked for it appends it to its response, as a u32 of seconds since 1970.
import type { ReadCommand } from "../../data/store/read-command.ts"
import { tokenBefore, unwrap } from "../../data/ring/token.ts"
import { needsProof } from "../../data/schema/needs-proof.ts"
import { minOf } from "../../data/support/arrays.ts"
import type { ByteWriter } from "../../data/support/bytes.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { PurgeChecks } from "../requests/coordinator-deps.ts"

const SIZE = 4
const NO_BOUND = 0xffffffff

/**
 * Returns the command to send for a read whose responses are merged. It asks for the time if it may cause a read repair of a
 * table that purges on proof. A repair with a proof already knows the time.
 */
export function askingRepairTime(command: ReadCommand): ReadCommand {
  const { table, omissions, proof } = command
  const repairs = table.kind === "table" && table.options.readRepair !== "NONE" && omissions === undefined
  return repairs && proof === undefined && needsProof(table) ? { ...command, wantsRepairTime: true } : command
}

/** Appends the time if the command asks for it. REQUIRES: the rows have been read, since a deletion that arrives lowers it. */
export function writeRepairTime(command: ReadCommand, purging: PurgeChecks | undefined, out: ByteWriter): void {
  if (command.wantsRepairTime !== true) return
  const { table, target } = command
  const range = target.kind === "range" ? target.range : { start: tokenBefore(target.token), end: target.token }
  const times = unwrap(range).map((part) => purging?.repairedBefore(table.id, part) ?? NO_BOUND)
  out.uint32(minOf(times, NO_BOUND))
}

/** Splits a response to the command into its rows and the time, which is Infinity if the command did not ask for it. */
export function readRepairTime(command: ReadCommand, bytes: Buffer): { rows: Buffer; repairedBefore: number } {
  if (command.wantsRepairTime !== true) return { rows: bytes, repairedBefore: Infinity }
  return { rows: bytes.subarray(0, -SIZE), repairedBefore: bytes.readUInt32BE(bytes.length - SIZE) }
}
