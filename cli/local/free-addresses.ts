// Finds addresses and ports at which another local cluster can start.
import { randomInt } from "node:crypto"
import { addressAfter, canBind } from "../../node/local/local-cluster.ts"
import { DEFAULTS } from "../../node/settings/config.ts"

export interface ClusterAddresses {
  readonly firstAddress: string
  readonly nativePort: number
  readonly listenPort: number
  readonly adminPort: number
}

const STEPS = Array.from({ length: 19 }, (_, index) => index + 1)
/** Below the ports of outgoing connections, one of which could otherwise take the port of a node that is restarting. */
const RANDOM_PORTS = { min: 12_000, max: 32_000 }
/** The distance between a cluster's three ports. If only 127.0.0.1 exists, the nodes use the ports in between. */
const PORT_SPACING = 100
const RANDOM_ATTEMPTS = 20

/**
 * Returns addresses and ports that are free for `nodes` nodes. Other loopback addresses are preferred, because clients
 * can then keep the default port. Other ports are needed if only 127.0.0.1 exists, or if a program listens on a default
 * port of every address, as a container's published port does.
 */
export async function findFreeAddresses(nodes: number, isBindable = canBind): Promise<ClusterAddresses> {
  const hasOwnAddresses = await isBindable("127.0.0.11")
  const otherAddresses = STEPS.map((step) => candidate(addressAfter("127.0.0.1", 10 * step), 0))
  const otherPorts = STEPS.map((step) => candidate("127.0.0.1", 100 * step))
  for (const addresses of hasOwnAddresses ? [...otherAddresses, ...otherPorts] : otherPorts)
    if (await isFree(addresses, nodes, hasOwnAddresses, isBindable)) return addresses
  throw new Error("no free addresses or ports for another cluster: choose an address with --first-address")
}

/**
 * Returns ports that are free for `nodes` nodes from 127.0.0.1 on. They are random, so that clusters which start at the
 * same moment do not choose the same ones. Throws if `nativePort` is given and is not free.
 */
export async function findFreePorts(nodes: number, nativePort?: number): Promise<ClusterAddresses> {
  const hasOwnAddresses = await canBind(addressAfter("127.0.0.1", nodes - 1))
  for (let attempt = 0; attempt < RANDOM_ATTEMPTS; attempt++) {
    const port = randomInt(RANDOM_PORTS.min, RANDOM_PORTS.max)
    const addresses = {
      firstAddress: "127.0.0.1",
      nativePort: nativePort ?? port,
      listenPort: port + PORT_SPACING,
      adminPort: port + 2 * PORT_SPACING,
    }
    if (await isFree(addresses, nodes, hasOwnAddresses, canBind)) return addresses
  }
  throw new Error(nativePort === undefined ? "no free ports for a cluster" : `port ${nativePort} is not free`)
}

function candidate(firstAddress: string, portOffset: number): ClusterAddresses {
  return {
    firstAddress,
    nativePort: DEFAULTS.nativePort + portOffset,
    listenPort: DEFAULTS.listenPort + portOffset,
    adminPort: DEFAULTS.adminPort + portOffset,
  }
}

async function isFree(
  addresses: ClusterAddresses,
  nodes: number,
  hasOwnAddresses: boolean,
  isBindable: typeof canBind,
): Promise<boolean> {
  const { firstAddress, nativePort, listenPort, adminPort } = addresses
  for (let index = 0; index < nodes; index++)
    for (const port of [nativePort, listenPort, adminPort])
      if (
        !(await (hasOwnAddresses
          ? isBindable(addressAfter(firstAddress, index), port)
          : isBindable(firstAddress, port + index)))
      )
        return false
  return true
}
