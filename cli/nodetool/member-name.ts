// Lets commands name a member by its host name. Nodes know each other only by IP address and host id.
import { isIP } from "node:net"
import type { Requester } from "../../node/admin/admin-client.ts"
import { DEFAULTS } from "../../node/settings/config.ts"
import { formatEndpoint, namesEndpoint, parseEndpoint } from "../../runtime/endpoint.ts"
import { resolveHost } from "../../runtime/real/resolve-host.ts"

const HOST_ID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i

/**
 * Replaces a host name, with or without a port, by the address of the member that it resolves to. Host ids and IP
 * addresses are returned unchanged. Rejects if the name does not resolve.
 */
export async function memberName(ask: Requester, text: string): Promise<string> {
  if (HOST_ID.test(text)) return text
  const { address: host, port } = parseEndpoint(text, DEFAULTS.listenPort)
  if (isIP(host) !== 0) return text
  const { members } = (await ask("status", [])) as { members: { address: string; port: number }[] }
  const isMember = (name: string): boolean => members.some((each) => namesEndpoint(name, each.address, each.port))
  // A node of an earlier release may have registered under a name.
  if (isMember(text)) return text
  const names = (await resolveHost(host)).map((each) => (text.includes(":") ? formatEndpoint(each, port) : each))
  return names.find(isMember) ?? (names[0] as string)
}
