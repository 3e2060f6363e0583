// Connections for requests outside the load generator: DDL, PREPARE and single queries. They use the shell's client,
// because a driver's startup alone costs more than some of the operations being measured.
import { Connection } from "../cli/client/connection.ts"

/** Reads `BENCH_LOGIN=name:password`, which a benchmark may set while it runs. The default is the superuser. */
export function credentials(): { username: string; password: string } {
  const [username = "", ...password] = (process.env["BENCH_LOGIN"] ?? "cassandra:cassandra").split(":")
  return { username, password: password.join(":") }
}

/** Connects with protocol v4, and logs in if the server requires it. Requests have no timeout. */
export function connectTo(host: string, port: number): Promise<Connection> {
  const timeouts = { connectTimeoutMs: Infinity, requestTimeoutMs: Infinity }
  return Connection.open({ host, port, protocolVersion: 4, credentials: credentials(), ...timeouts })
}
