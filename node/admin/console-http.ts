// POST /stored-rows and /schema-tree, which only the process that runs a local cluster may call. It proves that with the
// token from the cluster's data directory. For rows, the node checks the user's login as well.
//
// Requests and responses contain buffers and stay between a parent process and its child, so they use V8's
// serialization. An error is plain text, with status 401 for a bad login and 403 for a missing permission.
import { timingSafeEqual } from "node:crypto"
import type { IncomingMessage, ServerResponse } from "node:http"
import { dirname } from "node:path"
import { buffer } from "node:stream/consumers"
import { deserialize, serialize } from "node:v8"
import { ERROR_CODE, RequestError } from "../../cql/errors.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import { readControlEndpoint } from "../local/control-endpoint.ts"
import type { NodeParts } from "../wiring/wire-node.ts"
import { schemaTree } from "./schema-tree.ts"
import { type StoredRowsRequest, readStoredRows } from "./stored-rows.ts"

export async function serveConsoleRead(
  node: NodeParts,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const send = (status: number, body: Buffer | string): void =>
    void response.writeHead(status, { "content-type": "application/octet-stream" }).end(body)
  if (!hasClusterToken(node, request)) return send(403, "the local cluster's token is missing or wrong")
  if (request.url === "/schema-tree") return send(200, serialize(schemaTree(node.metadata.current().schema)))
  try {
    const remote = formatEndpoint(request.socket.remoteAddress ?? "", request.socket.remotePort ?? 0)
    send(200, serialize(await readStoredRows(node, deserialize(await buffer(request)) as StoredRowsRequest, remote)))
  } catch (error) {
    const code = error instanceof RequestError ? error.code : null
    send(
      code === ERROR_CODE.badCredentials ? 401 : code === ERROR_CODE.unauthorized ? 403 : 400,
      (error as Error).message,
    )
  }
}

function hasClusterToken({ config }: NodeParts, { headers }: IncomingMessage): boolean {
  const endpoint = readControlEndpoint(dirname(config.dataDirectory))
  if (endpoint === null) return false
  const [given, wanted] = [Buffer.from(String(headers["x-cluster-token"])), Buffer.from(endpoint.token)]
  return given.length === wanted.length && timingSafeEqual(given, wanted)
}
