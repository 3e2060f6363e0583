// `belvedere node --nodes N`: runs several nodes on one machine. Each is a separate process, because a node serves
// requests on a single core.
//
// All nodes get the same command line, followed by their own data directory and their own address or ports. They divide
// the machine's memory and are in the same rack. They start and stop together, so that a supervisor of this process
// supervises all of them. They also share a machine id, by which the cluster admits, replaces and removes them together.
// Only a node that has left the cluster (node/members/left-nodes.ts) exits alone.
import { randomUUID } from "node:crypto"
import type { NodeConfig } from "../node/settings/config.ts"
import { LocalNode, type NodeIpcMessage } from "../node/local/local-node.ts"
import { NO_ROLE_CREATED, createLog } from "../node/support/log.ts"
import { NODE_COUNT_VARIABLE } from "../node/settings/memory.ts"
import { onStopSignal } from "../node/process/stop-signals.ts"
import { formatEndpoint, isWildcard, parseEndpoint } from "../runtime/endpoint.ts"
import { makeDurableDirectory } from "../runtime/disk.ts"
import { checkStateFile, readStateFile, writeStateFile } from "../node/support/state-file.ts"
import { RealDisk } from "../runtime/real/real-disk.ts"
import { formatSlot } from "./options/node-count.ts"
import { isMemberDirectory } from "../node/support/member-directory.ts"
import { publishMachineEndpoint } from "../node/local/machine-endpoint.ts"
import { hasLeft } from "../node/members/left-nodes.ts"

export interface MachineOptions {
  readonly nodes: number
  /** One address per node. If absent, the nodes share one address and use consecutive ports. */
  readonly addresses?: readonly string[]
  /** If absent, these nodes form a cluster on their own. */
  readonly seeds?: string
}

type NodePlacement = Pick<
  NodeConfig,
  "address" | "broadcastAddress" | "nativeAddress" | "nativePort" | "listenPort" | "adminPort" | "dataDirectory"
>

/**
 * Starts the nodes, and exits the process once they have stopped. `args` are the arguments after `belvedere node`.
 * Rejects if the options conflict.
 */
export async function runSeveralNodes(
  config: NodeConfig,
  options: MachineOptions,
  args: readonly string[],
): Promise<void> {
  const log = createLog(config.logLevel, (line) => process.stdout.write(line))
  const placements = placementsOf(config, options)
  const seeds = seedsOf(config, options, placements).join(",")
  const id = await openMachineId(config.dataDirectory)
  // `--nodes auto` counts these directories at the next start, even if this one is interrupted.
  for (const { dataDirectory } of placements.toReversed()) new RealDisk().makeDirectory(dataDirectory)
  process.env[NODE_COUNT_VARIABLE] = String(placements.length)
  process.stdout.on("error", () => undefined)
  const stop = async (code: number): Promise<void> => {
    for (const node of nodes) node.retire()
    await Promise.all(nodes.map((node) => node.stop()))
    process.exit(code)
  }
  const departed = new Set<number>()
  let isAnnounced = false
  let hasLogins = true
  // Suppress the lines for which tools wait. They are logged once, when all nodes are ready.
  const passOn = (line: string, index: number): void => {
    if (line.endsWith(`- ${NO_ROLE_CREATED}`)) hasLogins = false
    else if (!line.endsWith("- Startup complete"))
      process.stdout.write(`${line.replace("[main]", `[node${index + 1}]`)}\n`)
  }
  const announceIfReady = (): void => {
    if (isAnnounced || nodes.some(({ state }, index) => state !== "running" && !departed.has(index))) return
    isAnnounced = true
    if (!hasLogins) log.info(NO_ROLE_CREATED)
    log.info("Startup complete")
    process.send?.({ ready: true } satisfies NodeIpcMessage)
  }
  const nodes: LocalNode[] = placements.map(
    (placement, index) =>
      new LocalNode({
        ...placement,
        node: index + 1,
        dataCenter: config.dataCenter,
        onClaim: () => true,
        args: () => [
          ...args.filter((arg) => index === 0 || arg !== "--begin"),
          "--seeds",
          seeds,
          "--machine-slot",
          formatSlot({ id, index, nodes: placements.length }),
          ...placementArgs(placement, config),
        ],
        onLine: (line) => passOn(line, index),
        onReady: announceIfReady,
        onEnd: ({ code, signal }) => {
          if (hasLeft(new RealDisk(), placement.dataDirectory) && nodes.some(({ state }) => state !== "stopped")) {
            log.warn(`node${index + 1} has left the cluster, and the other nodes continue without it`)
            departed.add(index)
            return announceIfReady()
          }
          // Exit code 0 is not an error: Ctrl-C also reaches the nodes, possibly before it reaches this process.
          if (code !== 0)
            log.error(`node${index + 1} has exited (${signal ?? `code ${code}`}): stopping the other nodes`)
          void stop(code ?? 1)
        },
      }),
  )
  publishEndpoint(config, placements)
  onStopSignal(() => void stop(0))
  // Do not wait, because bootstrapping can take hours. Failures are reported through `onEnd`.
  for (const node of nodes) node.start().catch(() => undefined)
}

function publishEndpoint({ dataDirectory, adminAddress }: NodeConfig, placements: readonly NodePlacement[]): void {
  publishMachineEndpoint(dataDirectory, {
    host: isWildcard(adminAddress) ? "127.0.0.1" : adminAddress,
    ports: placements.map(({ adminPort }) => adminPort),
  })
}

function seedsOf(config: NodeConfig, options: MachineOptions, placements: readonly NodePlacement[]): string[] {
  if (options.seeds === undefined)
    return placements.map(({ broadcastAddress, listenPort }) => formatEndpoint(broadcastAddress, listenPort))
  // A seed without a port refers to the first node on that machine. Add the port explicitly, because the other nodes
  // would assume their own port.
  return config.seeds
    .map((seed) => parseEndpoint(seed, config.listenPort))
    .map(({ address, port }) => formatEndpoint(address, port))
}

/** Reads the state file `machine`, which holds `{ id }`, and creates it at the first start. */
async function openMachineId(directory: string): Promise<string> {
  const disk = new RealDisk()
  const loss = checkStateFile(disk, directory, "machine")
  if (loss !== null) throw loss
  const saved = readStateFile(disk, `${directory}/machine`) as { readonly id: string } | null
  if (saved !== null) return saved.id
  const id = randomUUID()
  await makeDurableDirectory(disk, directory)
  await writeStateFile(disk, directory, "machine", { id })
  return id
}

function placementsOf(config: NodeConfig, { nodes, addresses }: MachineOptions): NodePlacement[] {
  const { dataDirectory } = config
  if (isMemberDirectory(dataDirectory))
    throw new Error(
      `${dataDirectory} is the data directory of a single node: move its contents into the subdirectory node1`,
    )
  if (addresses !== undefined && new Set(addresses).size !== nodes)
    throw new Error(`--addresses must name ${nodes} different addresses`)
  if (addresses !== undefined && config.broadcastNativeAddress !== undefined)
    throw new Error(
      "--broadcast-native-address cannot be combined with --addresses: each node advertises its own address",
    )
  return Array.from({ length: nodes }, (_, index) => {
    const ownAddress = addresses?.[index]
    const shift = ownAddress === undefined ? index : 0
    return {
      dataDirectory: `${dataDirectory}/node${index + 1}`,
      address: ownAddress ?? config.address,
      broadcastAddress: ownAddress ?? config.broadcastAddress,
      // The client and internode ports differ only if the nodes share an address. Admin ports always differ, because
      // all nodes share one admin address (loopback by default).
      nativePort: config.nativePort + shift,
      listenPort: config.listenPort + shift,
      adminPort: config.adminPort + index,
      ...(ownAddress === undefined ? {} : { nativeAddress: ownAddress }),
    }
  })
}

function placementArgs(placement: NodePlacement, config: NodeConfig): string[] {
  const broadcastNativePort =
    (config.broadcastNativePort ?? config.nativePort) + placement.nativePort - config.nativePort
  return [
    "--nodes",
    1,
    "--data",
    placement.dataDirectory,
    "--siblings-directory",
    config.dataDirectory,
    "--address",
    placement.address,
    "--broadcast-address",
    placement.broadcastAddress,
    "--native-port",
    placement.nativePort,
    "--broadcast-native-port",
    broadcastNativePort,
    "--listen-port",
    placement.listenPort,
    "--admin-port",
    placement.adminPort,
    ...(placement.nativeAddress === undefined ? [] : ["--native-address", placement.nativeAddress]),
  ].map(String)
}
