// Turns the address options of `belvedere node` into canonical IP addresses. Names are resolved once, at startup, as in
// Cassandra: the metadata, the system tables and the protocol's events can hold only IP addresses. Seeds are the
// exception (node/process/resolve-peers.ts).
import { isIP } from "node:net"
import { canonicalAddress } from "../../runtime/endpoint.ts"
import { resolveHost } from "../../runtime/real/resolve-host.ts"

export interface AddressOptions {
  readonly address: string
  readonly broadcastAddress?: string
  readonly nativeAddress?: string
  readonly broadcastNativeAddress?: string
  readonly adminAddress: string
  readonly consoleAddress?: string
  readonly addresses?: readonly string[]
  /** The host names that were resolved, in lower case. */
  readonly hostNames?: readonly string[]
}

/** The options besides --address that hold one address, each with the names by which users know it. */
const LABELS = {
  broadcastAddress: "--broadcast-address (broadcast_address)",
  nativeAddress: "--native-address (rpc_address)",
  broadcastNativeAddress: "--broadcast-native-address (broadcast_rpc_address)",
  adminAddress: "--admin-address",
  consoleAddress: "--console-address",
} as const

/** Returns the options with their addresses resolved. Rejects with an Error that names the option at fault. */
export async function resolveAddresses<Options extends AddressOptions>(given: Options): Promise<Options> {
  const hostNames: string[] = []
  const resolve = async (label: string, host: string, family?: number): Promise<string> => {
    const [address] = await resolveHost(host, family).catch((error: unknown) => {
      throw new Error(`${label}: ${(error as Error).message}`)
    })
    if (isIP(canonicalAddress(host.trim())) === 0) hostNames.push(host.trim().toLowerCase())
    return address
  }
  const address = await resolve("--address (listen_address)", given.address)
  const resolved: { -readonly [Name in keyof AddressOptions]?: AddressOptions[Name] } = {}
  for (const name of Object.keys(LABELS) as (keyof typeof LABELS)[]) {
    const host = given[name]
    // A name with addresses of both families must yield one on which the node listens.
    if (host !== undefined) resolved[name] = await resolve(LABELS[name], host, isIP(address))
  }
  if (given.addresses !== undefined)
    resolved.addresses = await Promise.all(given.addresses.map((host) => resolve("--addresses", host)))
  const advertised = [resolved.broadcastAddress ?? address, resolved.broadcastNativeAddress ?? resolved.nativeAddress]
  const zoned = [...advertised, ...(resolved.addresses ?? [])].find((each) => each?.includes("%"))
  if (zoned !== undefined)
    throw new Error(`${zoned} cannot be advertised, because its zone applies only on this machine`)
  return { ...given, ...resolved, address, hostNames }
}
