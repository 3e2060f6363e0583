// How `belvedere start` connects to the cluster that it runs.
import type { LocalCluster } from "../../node/local/local-cluster.ts"
import { SUPERUSER } from "../../node/settings/security-settings.ts"
import type { ConnectionOptions } from "../client/connection.ts"

/** Returns the options for the first running node. Throws if no node runs. */
export function connectionOptions(cluster: LocalCluster): ConnectionOptions {
  const node = cluster.nodes.find(({ state }) => state === "running")
  if (node === undefined) throw new Error("no node is running")
  return {
    host: node.address,
    port: node.nativePort,
    credentials: superuserCredentials(),
    connectTimeoutMs: 30_000,
    requestTimeoutMs: 60_000,
  }
}

/**
 * The credentials are used only if the nodes ask for a login. Such nodes read the password from the same environment
 * variable, or have the default one with --default-superuser.
 */
export function superuserCredentials(): { readonly username: string; readonly password: string } {
  return { username: SUPERUSER, password: process.env["CASSANDRA_SUPERUSER_PASSWORD"] || "cassandra" }
}
