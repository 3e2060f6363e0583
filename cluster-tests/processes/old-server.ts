// A relay that makes a node answer the handshake as a server without protocol v5 does. Cassandra 3 and ScyllaDB reject
// the version before they read the stream id, so their error arrives on stream 0. ScyllaDB then closes the connection.
import { once } from "node:events"
import { type AddressInfo, connect, createServer } from "node:net"

export interface OldServer {
  readonly port: number
  close(): void
}

export async function startOldServer(host: string, nodePort: number, closesAfterError: boolean): Promise<OldServer> {
  const relay = createServer((client) => {
    client.on("error", () => client.destroy())
    client.once("data", (first: Buffer) => {
      if (first[0] === 5) {
        client.write(streamZeroError("Protocol version 5 is not supported"))
        if (closesAfterError) client.end()
        return
      }
      const node = connect(nodePort, host).on("error", () => client.destroy())
      node.write(first)
      client.pipe(node).pipe(client)
    })
  })
  await once(relay.listen(0, host), "listening")
  return { port: (relay.address() as AddressInfo).port, close: () => void relay.close() }
}

/** A protocol error in v4, on stream 0. */
export function streamZeroError(message: string): Buffer {
  const frame = Buffer.alloc(15 + message.length)
  frame.writeUInt8(0x84, 0)
  frame.writeInt32BE(6 + message.length, 5)
  frame.writeInt32BE(0x0a, 9)
  frame.writeUInt16BE(message.length, 13)
  frame.write(message, 15)
  return frame
}
