// What `belvedere start` suggests when a node's port is in use.
import { resolve } from "node:path"
import { maxOf } from "../../data/support/arrays.ts"
import type { LocalCluster } from "../../node/local/local-cluster.ts"
import { DEFAULTS } from "../../node/settings/config.ts"
import { DEFAULT_DATA, commandText, shellWord } from "./command-text.ts"
import { findFreeAddresses } from "./free-addresses.ts"
import type { StartOptions } from "./start-options.ts"

/** Returns advice with a command line whose addresses are free now, or null if no node failed because of its port. */
export async function portAdvice(cluster: LocalCluster, options: StartOptions): Promise<string | null> {
  if (!cluster.nodes.some(({ lastEnd }) => lastEnd?.lastLines.some((line) => line.includes("EADDRINUSE")) === true))
    return null
  const free = await findFreeAddresses(maxOf(cluster.nodes.map(({ node }) => node))).catch(() => null)
  const problem = "A port is in use, perhaps by Cassandra or another cluster. Stop that program"
  if (free === null) return `${problem}, or choose other ports (\`start --help\` lists them).`
  const when = cluster.nodes.every(({ state }) => state === "stopped") ? "" : "stop this cluster and "
  return `${problem}, or ${when}use these free addresses:\n  ${startCommandText({ ...options, ...free })}`
}

function startCommandText(options: StartOptions): string {
  const valued: readonly (readonly [flag: string, value: string | number | undefined, usual?: string | number])[] = [
    ["--first-address", options.firstAddress, "127.0.0.1"],
    ["--native-port", options.nativePort, DEFAULTS.nativePort],
    ["--listen-port", options.listenPort, DEFAULTS.listenPort],
    ["--admin-port", options.adminPort, DEFAULTS.adminPort],
    ["--nodes", options.nodes, 3],
    ["--data-centers", options.dataCenters],
    ["--racks", options.racks],
    ["--dialect", options.dialect],
    // Paths are absolute, because npm runs scripts in the project's root.
    ["--data", resolve(options.data), resolve(DEFAULT_DATA)],
    ["--init", options.init === undefined ? undefined : resolve(options.init)],
    ["--sstables", options.sstables?.replace(/^(?!s3:).+/is, (path) => resolve(path))],
    ["--snapshot", options.snapshot],
    ["--schema", options.schema === undefined ? undefined : resolve(options.schema)],
  ]
  const switches = {
    "--empty": options.empty,
    "--shell": options.shell,
    "--json": options.json,
    "--verbose": options.verbose,
    "--exit-on-node-failure": options.exitOnNodeFailure,
  }
  const args = [
    ...valued.flatMap(([flag, value, usual]) => (value === undefined || value === usual ? [] : [flag, String(value)])),
    ...Object.entries(switches).flatMap(([flag, isSet]) => (isSet === true ? [flag] : [])),
    ...(options.nodeArguments.length === 0 ? [] : ["--", ...options.nodeArguments]),
  ]
  return [commandText("start"), ...args.map(shellWord)].join(" ")
}
