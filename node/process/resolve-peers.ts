// Resolves the options that name other nodes: the seeds, and the node to replace. Neither stops the startup, because a
// seed may not exist yet, and neither is needed once the node is a member.
import { isIP } from "node:net"
import { formatEndpoint, parseEndpoint } from "../../runtime/endpoint.ts"
import { resolveHost } from "../../runtime/real/resolve-host.ts"
import type { NodeConfig } from "../settings/config.ts"
import type { Log } from "../support/log.ts"

const HOST_ID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i

export async function resolvePeers(config: NodeConfig, log: Log): Promise<NodeConfig> {
  const seeds = await Promise.all(config.seeds.map((seed) => resolveSeed(seed, config)))
  if (config.replace === undefined || config.replace === "") return { ...config, seeds }
  return { ...config, seeds, replace: await resolveReplaced(config.replace, config, log) }
}

/**
 * A name that resolves to this node is replaced by its address, so that the first seed recognizes itself. Other names
 * are kept and resolved at each request, because they may not exist yet or may still point to an old address.
 */
async function resolveSeed(seed: string, config: NodeConfig): Promise<string> {
  try {
    const { address: host, port } = parseEndpoint(seed, config.listenPort)
    const [address] = await resolveHost(host, isIP(config.broadcastAddress))
    return address === config.address || address === config.broadcastAddress ? formatEndpoint(address, port) : seed
  } catch {
    return seed
  }
}

async function resolveReplaced(text: string, config: NodeConfig, log: Log): Promise<string> {
  if (HOST_ID.test(text)) return text.toLowerCase()
  try {
    const { address: host, port } = parseEndpoint(text, config.listenPort)
    if (isIP(host) !== 0) return text
    const [address] = await resolveHost(host, isIP(config.broadcastAddress))
    // Without a port, the address matches the member on any port.
    return text.includes(":") ? formatEndpoint(address, port) : address
  } catch (error) {
    log.warn(`--replace: ${(error as Error).message}. The dead node's IP address or host id also identifies it`)
    return text
  }
}
