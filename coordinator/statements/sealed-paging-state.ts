// An encrypted (sealed) paging state, which a client can neither read nor forge. It wraps a plain one
// (cql/select/run/paging-state.ts).
//
//   offset  field
//   0       u8        version   128; plain states have versions below that
//   1       16 bytes  salt      random
//   17      sealed    AES-256-GCM under HMAC-SHA256(paging key, salt), followed by its 16-byte tag:
//                     u32 size (big-endian), the plain state, zeros up to a multiple of 256 bytes
//
// The only version is 128. Drawbacks: the length shows the size of the position in steps of 256 bytes, and the key of a
// cluster never changes.
import { invalidPagingState } from "../../cql/select/run/paging-state.ts"
import { Buffer, decrypt, encrypt } from "../../runtime/pure.ts"
import type { Random } from "../../runtime/random.ts"

const VERSION = 128
const SALT_BYTES = 16
const BLOCK_BYTES = 256
const SIZE_BYTES = 4

export function isSealed(state: Uint8Array | null): boolean {
  return state !== null && state[0] === VERSION
}

export function seal(plain: Uint8Array, secret: string, random: Random): Buffer {
  const padded = Buffer.alloc(Math.ceil((SIZE_BYTES + plain.length) / BLOCK_BYTES) * BLOCK_BYTES)
  padded.writeUInt32BE(plain.length)
  padded.set(plain, SIZE_BYTES)
  const salt = random.bytes(SALT_BYTES)
  return Buffer.concat([Buffer.of(VERSION), salt, encrypt(secret, salt, padded)])
}

/** Throws InvalidRequestError unless `seal` made the state with this secret. */
export function unseal(state: Uint8Array, secret: string): Buffer {
  const padded = decrypt(secret, state.subarray(1, 1 + SALT_BYTES), state.subarray(1 + SALT_BYTES))
  if (padded === null) throw invalidPagingState()
  return padded.subarray(SIZE_BYTES, SIZE_BYTES + padded.readUInt32BE(0))
}
