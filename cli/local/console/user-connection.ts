// Opens CQL connections for the user of the console. They carry only the login that came with the request: the
// superuser's password and the nodes' certificates are never used, so the page can do no more than a driver could.
import { ERROR_CODE } from "../../../cql/errors.ts"
import type { LocalCluster } from "../../../node/local/local-cluster.ts"
import type { LocalNode } from "../../../node/local/local-node.ts"
import { type Connection, type ConnectionOptions, LoginRequiredError } from "../../client/connection.ts"
import { ServerError } from "../../client/response.ts"
import { ControlError, type RouteContext } from "../control/route.ts"
import { connectToNode } from "../node-connection.ts"

type UserRequest = Pick<RouteContext, "cluster" | "body">

export const TIMEOUTS = { connectTimeoutMs: 10_000, requestTimeoutMs: 60_000 }

/**
 * Connects to the node with this name, or to the first one that runs, and logs in with the body's `credentials`. The
 * caller closes the connection. Rejects with a ControlError, whose status is 401 if a login is missing or wrong.
 */
export async function openUserConnection({ cluster, body }: UserRequest, name?: string): Promise<Connection> {
  const credentials = credentialsOf(body)
  const node = runningNode(cluster, name)
  try {
    return await connectToNode(node, { host: node.address, port: node.nativePort, credentials, ...TIMEOUTS })
  } catch (error) {
    throw connectFailure(error, node.name)
  }
}

export function connectFailure(error: unknown, node: string): ControlError {
  if (error instanceof LoginRequiredError) return new ControlError(401, "this cluster requires a login")
  const code = error instanceof ServerError ? error.code : null
  const { message } = error as Error
  if (code === ERROR_CODE.badCredentials || code === ERROR_CODE.unauthorized) return new ControlError(401, message)
  return new ControlError(409, `cannot connect to ${node}: ${message}`)
}

/** Calls `use` with a connection from `openUserConnection`, and closes it afterwards. */
export async function withUserConnection<Result>(
  request: UserRequest,
  name: string | undefined,
  use: (connection: Connection) => Promise<Result>,
): Promise<Result> {
  const connection = await openUserConnection(request, name)
  try {
    return await use(connection)
  } finally {
    connection.close()
  }
}

export function credentialsOf(body: unknown): ConnectionOptions["credentials"] {
  const credentials = (body as { credentials?: Record<string, unknown> | null } | null | undefined)?.credentials
  if (credentials === undefined || credentials === null) return undefined
  const { username, password } = credentials
  if (typeof username !== "string" || typeof password !== "string")
    throw new ControlError(400, "credentials: expected a username and a password")
  return { username, password }
}

export function isRunning({ state, isPaused }: LocalNode): boolean {
  return state === "running" && !isPaused
}

/** Returns the node with this name, or the first one that runs. Throws a ControlError if it cannot take requests. */
export function runningNode({ nodes }: LocalCluster, name?: string): LocalNode {
  const node = nodes.find((each) => (name === undefined ? isRunning(each) : each.name === name))
  if (node === undefined)
    throw name === undefined
      ? new ControlError(409, "no node is running")
      : new ControlError(404, `there is no ${name}`)
  if (!isRunning(node)) throw new ControlError(409, `${node.name} is ${node.isPaused ? "paused" : node.state}`)
  return node
}
