// Finds addresses and ports at which another local cluster can start.
import { addressAfter, canBind } from "../../node/local/local-cluster.ts"
import { DEFAULTS } from "../../node/settings/config.ts"

export interface ClusterAddresses {
  readonly firstAddress: string
  readonly nativePort: number
  readonly listenPort: number
  readonly adminPort: number
}

const STEPS = Array.from({ length: 19 }, (_, index) => index + 1)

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
