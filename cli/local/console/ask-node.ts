// Calls the routes that a node serves only to the process that runs its cluster (node/admin/console-http.ts).
import { deserialize, serialize } from "node:v8"
import { readControlEndpoint } from "../../../node/local/control-endpoint.ts"
import type { LocalNode } from "../../../node/local/local-node.ts"
import { ControlError } from "../control/route.ts"
import { isRunning } from "./user-connection.ts"

const NODE_TIMEOUT_MS = 10_000

/** `directory` is the cluster's data directory. */
export async function askNode<Response>(
  node: LocalNode,
  directory: string,
  path: string,
  request?: object,
): Promise<Response | ControlError> {
  if (!isRunning(node)) return new ControlError(409, node.isPaused ? "paused" : node.state)
  try {
    const response = await fetch(`http://${node.address}:${node.adminPort}${path}`, {
      method: "POST",
      headers: { "x-cluster-token": readControlEndpoint(directory)?.token ?? "" },
      body: serialize(request),
      signal: AbortSignal.timeout(NODE_TIMEOUT_MS),
    })
    const bytes = Buffer.from(await response.arrayBuffer())
    return response.ok ? (deserialize(bytes) as Response) : new ControlError(response.status, bytes.toString())
  } catch {
    return new ControlError(409, "not responding")
  }
}
