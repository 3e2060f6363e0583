// Resolves host names with the operating system's resolver, which also reads the hosts file.
import { lookup } from "node:dns/promises"
import { isIP } from "node:net"
import { canonicalAddress } from "../endpoint.ts"

/**
 * Returns the canonical IP addresses of a host, those of the preferred family first. The default is IPv4, as in
 * Cassandra. An IP address needs no lookup. Rejects with an Error whose message is meant for the user.
 */
export async function resolveHost(host: string, preferredFamily = 4): Promise<[string, ...string[]]> {
  const name = canonicalAddress(host.trim())
  if (isIP(name) !== 0) return [name]
  if (!/^[\p{L}\p{N}_.-]+$/u.test(name)) throw new Error(`"${host}" is not an IP address or a host name`)
  try {
    const found = await lookup(name, { all: true, order: preferredFamily === 6 ? "ipv6first" : "ipv4first" })
    return [...new Set(found.map(({ address }) => canonicalAddress(address)))] as [string, ...string[]]
  } catch (error) {
    throw new Error(`the host name "${name}" does not resolve (${(error as NodeJS.ErrnoException).code})`)
  }
}
