// Earlier releases read an unquoted cluster name in cassandra.yaml, such as 1.10 or True, as a number or a boolean, and saved it
// as 1.1 or true. The name is part of every handshake and of the replicated metadata, so the cluster keeps it.
import type { Disk } from "../../runtime/disk.ts"
import { readIdentity } from "../support/identity.ts"

/** Returns the cluster name to start with. */
export function clusterNameFor(disk: Disk, directory: string, configured: string): string {
  const isBoolean = /^(true|false)$/i.test(configured)
  const converted = isBoolean ? configured.toLowerCase() : String(Number(configured))
  if (converted === "NaN" || converted === configured) return configured
  return readIdentity(disk, directory)?.clusterName === converted ? converted : configured
}
