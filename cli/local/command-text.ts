// Builds the command lines that messages suggest to the user.
import { resolve } from "node:path"

export const DEFAULT_DATA = ".belvedere"
/**
 * Returns how to invoke a command: through npm scripts in a checkout, or through npx in an installed package. Arguments
 * can be appended.
 */
export function commandText(command: "cluster" | "cqlsh"): string {
  if (!import.meta.url.endsWith(".ts")) return `npx belvedere ${command}`
  return command === "cqlsh" ? "npm run cqlsh --" : `npm run belvedere -- ${command}`
}

/** Returns the command line that runs `belvedere cluster` with `args` against the cluster in `directory`. */
export function clusterCommandText(args: string, directory: string): string {
  const data =
    directory === resolve(DEFAULT_DATA)
      ? ""
      : ` --data ${/^[\w./-]+$/.test(directory) ? directory : JSON.stringify(directory)}`
  return `${commandText("cluster")} ${args}${data}`
}
