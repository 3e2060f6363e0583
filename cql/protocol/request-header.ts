// Validates the header of a request frame. An invalid header means that the client has lost frame synchronization or is
// speaking another protocol, so the error is fatal to the connection.
import type { Buffer } from "../../runtime/pure.ts"
import { FatalProtocolError, RESPONSE_BIT, frameStream } from "./frame.ts"
import { type Opcode, isOpcode, isRequestOpcode, opcodeName } from "./opcode.ts"
import { versionName } from "./version.ts"

/**
 * Validates the header of the frame at `at` and returns its opcode. `established` is the connection's protocol version,
 * or 0 before STARTUP. Throws FatalProtocolError.
 */
export function requestOpcode(bytes: Buffer, at: number, established: number): Opcode {
  const first = bytes[at] as number
  const version = first & ~RESPONSE_BIT
  const opcode = bytes[at + 4] as number
  if (!isOpcode(opcode)) throw new FatalProtocolError("Unknown opcode " + opcode, frameStream(bytes, at), version)
  if ((first & RESPONSE_BIT) !== 0 || !isRequestOpcode(opcode)) failDirection(version, opcode, frameStream(bytes, at))
  if (established !== 0 && version !== established) failVersionChange(version, established, frameStream(bytes, at))
  return opcode
}

function failDirection(version: number, opcode: Opcode, stream: number): never {
  const [expected, got] = isRequestOpcode(opcode) ? ["REQUEST", "RESPONSE"] : ["RESPONSE", "REQUEST"]
  throw new FatalProtocolError(
    `Wrong protocol direction (expected ${expected}, got ${got}) for opcode ${opcode} (${opcodeName(opcode)})`,
    stream,
    version,
  )
}

function failVersionChange(version: number, established: number, stream: number): never {
  throw new FatalProtocolError(
    `Invalid message version. Got ${versionName(version)} but previous messages on this connection had version ${versionName(established)}`,
    stream,
    established,
  )
}
