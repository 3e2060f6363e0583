// Belvedere's own version, from package.json. Clients see a Cassandra version instead (NodeConfig.releaseVersion).
import { existsSync, readFileSync } from "node:fs"
import { join } from "node:path"

export function ownVersion(): string {
  // One level further up in the built package, where this file is under dist/.
  const path = ["../../package.json", "../../../package.json"]
    .map((name) => join(import.meta.dirname, name))
    .find((name) => existsSync(name))
  return path === undefined ? "unknown" : (JSON.parse(readFileSync(path, "utf8")) as { version: string }).version
}
