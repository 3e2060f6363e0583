// Connects to a node of the local cluster, with TLS if the node requires it.
import type { LocalNode } from "../../node/local/local-node.ts"
import { Connection, type ConnectionOptions } from "../client/connection.ts"
import { ConnectionError } from "../client/frame-socket.ts"

/** The peer is a child of this process, on this machine, and its certificate need not name its local address. */
const TLS = { rejectUnauthorized: false }
const encryptedNodes = new WeakSet<LocalNode>()

/** Only the node knows its settings. One that requires TLS closes a plain connection before the login is sent. */
export async function connectToNode(node: LocalNode, options: ConnectionOptions): Promise<Connection> {
  if (!encryptedNodes.has(node)) {
    try {
      return await Connection.open(options)
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
    }
  }
  try {
    const connection = await Connection.open({ ...options, tls: TLS })
    encryptedNodes.add(node)
    return connection
  } catch (error) {
    if (!(error instanceof ConnectionError)) throw error
    encryptedNodes.delete(node)
    if (!/certificate required/.test(error.message)) throw error
    throw new ConnectionError("the node requires a client certificate, which `belvedere start` does not have")
  }
}
