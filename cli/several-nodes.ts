// `belvedere node --nodes N`: several nodes on one machine, each a process of its own, since a node serves requests on one core.
//
// All get the same command line, and behind it what tells them apart: a directory, and an address or the next ports. They share the
// memory and the rack. They live and end together, so that whoever supervises this process supervises them all.
import { existsSync } from "node:fs"
import type { NodeConfig } from "../node/settings/config.ts"
import { LocalNode, type NodeWord } from "../node/local/local-node.ts"
import { createLog } from "../node/support/log.ts"
import { MEMORY_SHARES } from "../node/settings/memory.ts"
import { onStopSignal } from "../node/process/stop-signals.ts"

export interface MachineOptions {
  readonly nodes: number
  /** One for each node; absent: one address, and ports that count up. */
  readonly addresses?: readonly string[]
  /** Absent: the nodes are a cluster by themselves. */
  readonly seeds?: string
}

type Place = Pick<
  NodeConfig,
  "address" | "broadcastAddress" | "nativeAddress" | "nativePort" | "listenPort" | "adminPort" | "dataDirectory"
>

/** `words`: those behind `belvedere node`. Ends the process when the nodes have ended. Throws an Error when the options do not go together. */
export function runSeveralNodes(config: NodeConfig, options: MachineOptions, words: readonly string[]): void {
  const log = createLog(config.logLevel, (line) => process.stdout.write(line))
  const places = placesOf(config, options)
  const own = places.map(({ broadcastAddress, listenPort }) => `${broadcastAddress}:${listenPort}`)
  // A seed without a port means the first node of its machine, also to nodes that have other ports.
  const seeds = (
    options.seeds === undefined
      ? own
      : config.seeds.map((seed) => (/:\d+$/.test(seed) ? seed : `${seed}:${config.listenPort}`))
  ).join(",")
  process.env[MEMORY_SHARES] = String(places.length)
  process.stdout.on("error", () => undefined)
  const stop = async (code: number): Promise<void> => {
    for (const node of nodes) node.retire()
    await Promise.all(nodes.map((node) => node.stop()))
    process.exit(code)
  }
  const nodes: LocalNode[] = places.map(
    (place, index) =>
      new LocalNode({
        ...place,
        node: index + 1,
        onClaim: () => true,
        words: () => [
          ...words.filter((word) => index === 0 || word !== "--begin"),
          "--seeds",
          seeds,
          ...wordsOf(place, config),
        ],
        // Tools wait for this line, and mean all nodes.
        onLine: (line) =>
          void (
            line.endsWith("- Startup complete") ||
            process.stdout.write(`${line.replace("[main]", `[node${index + 1}]`)}\n`)
          ),
        onReady: () => {
          if (nodes.some(({ state }) => state !== "running")) return
          log.info("Startup complete")
          process.send?.({ ready: true } satisfies NodeWord)
        },
        onEnd: ({ code, signal }) => {
          // Ctrl-C reaches the nodes too, perhaps first.
          if (code !== 0) log.error(`node${index + 1} has ended (${signal ?? `code ${code}`}): the others are stopped`)
          void stop(code ?? 1)
        },
      }),
  )
  onStopSignal(() => void stop(0))
  // A join may take hours; a failure comes to `onEnd`.
  for (const node of nodes) node.start().catch(() => undefined)
}

function placesOf(config: NodeConfig, { nodes, addresses }: MachineOptions): Place[] {
  const { dataDirectory } = config
  if (config.replace !== undefined)
    throw new Error("--replace is for one node: start that one alone, with its directory and ports")
  if (existsSync(`${dataDirectory}/metadata`))
    throw new Error(`${dataDirectory} is the directory of one node: move what is in it to node1 below it`)
  if (addresses !== undefined && new Set(addresses).size !== nodes)
    throw new Error(`--addresses must name ${nodes} different ones`)
  if (addresses !== undefined && config.broadcastNativeAddress !== undefined)
    throw new Error("nodes with --addresses tell clients those")
  return Array.from({ length: nodes }, (_, index) => {
    const own = addresses?.[index]
    const shift = own === undefined ? index : 0
    return {
      dataDirectory: `${dataDirectory}/node${index + 1}`,
      address: own ?? config.address,
      broadcastAddress: own ?? config.broadcastAddress,
      // Admin ports stay on their one address, which is loopback unless told.
      nativePort: config.nativePort + shift,
      listenPort: config.listenPort + shift,
      adminPort: config.adminPort + index,
      ...(own === undefined ? {} : { nativeAddress: own }),
    }
  })
}

function wordsOf(place: Place, config: NodeConfig): string[] {
  const told = (config.broadcastNativePort ?? config.nativePort) + place.nativePort - config.nativePort
  return [
    "--nodes",
    1,
    "--data",
    place.dataDirectory,
    "--address",
    place.address,
    "--broadcast-address",
    place.broadcastAddress,
    "--native-port",
    place.nativePort,
    "--broadcast-native-port",
    told,
    "--listen-port",
    place.listenPort,
    "--admin-port",
    place.adminPort,
    ...(place.nativeAddress === undefined ? [] : ["--native-address", place.nativeAddress]),
  ].map(String)
}
