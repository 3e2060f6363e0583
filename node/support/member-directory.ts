import { existsSync } from "node:fs"
import { companionOf } from "./state-companions.ts"

/** Whether the directory's node has joined a cluster. One that has lost its `metadata` must not be taken for a new node. */
export function isMemberDirectory(directory: string): boolean {
  return ["metadata", companionOf("metadata")].some((name) => existsSync(`${directory}/${name}`))
}
