// The commands that messages suggest to the user.
import { resolve } from "node:path"

export const DEFAULT_DATA = ".belvedere"
/** What a user types for a command: in a checkout, or where the package is installed. Options can follow. */
export function commandText(command: "cluster" | "cqlsh"): string {
  if (!import.meta.url.endsWith(".ts")) return `npx belvedere ${command}`
  return command === "cqlsh" ? "npm run cqlsh --" : `npm run belvedere -- ${command}`
}

/** What a user types for `words` in another terminal, to reach the cluster in `directory`. */
export function clusterCommandText(words: string, directory: string): string {
  const data =
    directory === resolve(DEFAULT_DATA)
      ? ""
      : ` --data ${/^[\w./-]+$/.test(directory) ? directory : JSON.stringify(directory)}`
  return `${commandText("cluster")} ${words}${data}`
}
