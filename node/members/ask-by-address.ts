// Sends a one-off request to a node that is known only by its address, without using the links between members.
import type { JoinNetwork } from "../../runtime/network.ts"
import { type ControlMessage, decodeControl } from "../metadata/control-message.ts"
import { parseEndpoint } from "../../runtime/endpoint.ts"

const REQUEST_TIMEOUT_MS = 5000

/** Resolves with the response, or with a string that explains the failure. Never rejects. */
export async function askByAddress(
  network: JoinNetwork,
  target: string,
  defaultPort: number,
  request: Uint8Array,
): Promise<ControlMessage | string> {
  try {
    const { address, port } = parseEndpoint(target, defaultPort)
    return (
      decodeControl(await network.requestByAddress(address, port, request, REQUEST_TIMEOUT_MS)) ??
      `${target} sent an invalid response`
    )
  } catch (error) {
    return (error as Error).message
  }
}
