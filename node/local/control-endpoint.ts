// DATA/cluster.json records how to reach the control server (local-control.ts) of the process that runs a local
// cluster.
import { readFileSync } from "node:fs"

export const CONTROL_FILE = "cluster.json"

/** Serialized as JSON; property names are part of the format. */
export interface ControlEndpoint {
  readonly url: string
  readonly token: string
  readonly pid: number
}

/** Returns the endpoint written by a cluster that is running or was killed, or null if there is none. */
export function readControlEndpoint(directory: string): ControlEndpoint | null {
  try {
    return JSON.parse(readFileSync(`${directory}/${CONTROL_FILE}`, "utf8")) as ControlEndpoint
  } catch (error) {
    // Invalid JSON means that a starting cluster is still writing the file.
    if (error instanceof SyntaxError || (error as NodeJS.ErrnoException).code === "ENOENT") return null
    throw error
  }
}
