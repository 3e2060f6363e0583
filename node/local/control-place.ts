// Where the process that runs a local cluster is reached (local-control.ts): DATA/cluster.json.
import { readFileSync } from "node:fs"

export const CONTROL_FILE = "cluster.json"

export interface ControlPlace {
  readonly url: string
  readonly token: string
  readonly pid: number
}

/** The place written by a cluster that runs, or ran and was killed; null when there is none. */
export function readControlPlace(directory: string): ControlPlace | null {
  try {
    return JSON.parse(readFileSync(`${directory}/${CONTROL_FILE}`, "utf8")) as ControlPlace
  } catch (error) {
    // Half a file is one that is being written: the cluster is about to be there.
    if (error instanceof SyntaxError || (error as NodeJS.ErrnoException).code === "ENOENT") return null
    throw error
  }
}
