// Lets commands name a member by its host name. Nodes know each other only by IP address and host id.
import { isIP } from "node:net"
import type { Parameters, Requester } from "../../node/admin/admin-client.ts"
import { DEFAULTS } from "../../node/settings/config.ts"
import { resolveHost } from "../../runtime/real/resolve-host.ts"
import { formatEndpoint, namesEndpoint, parseEndpoint } from "../../runtime/endpoint.ts"

const HOST_ID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i
/** The operations whose parameters can name members, and those parameters. Each holds a comma-separated list. */
const MEMBER_OPERATION = /^(abort\w+|assassinate|decommission|repair|truncatehints)$/
const MEMBER_PARAMETERS = ["node", "ip", "address", "hosts", "endpoint"]

/** Applies memberName to the parameters of an operation. */
export function withMemberNames(ask: Requester, verb: string, parameters: Parameters): Promise<Parameters> {
  return Promise.all(
    parameters.map(async ([name, value]) => {
      if (!MEMBER_OPERATION.test(verb) || !MEMBER_PARAMETERS.includes(name)) return [name, value] as const
      const members = await Promise.all(value.split(",").map((each) => memberName(ask, each.trim())))
      return [name, members.join(",")] as const
    }),
  )
}

/**
 * Replaces a host name, with or without a port, by the address of the member that it resolves to. Host ids and IP
 * addresses are returned unchanged. Rejects if the name does not resolve.
 */
export async function memberName(ask: Requester, text: string): Promise<string> {
  if (text === "" || HOST_ID.test(text)) return text
  const { address: host, port } = parseEndpoint(text, DEFAULTS.listenPort)
  if (isIP(host) !== 0) return text
  const { members } = (await ask("status", [])) as { members: { address: string; port: number }[] }
  const isMember = (name: string): boolean => members.some((each) => namesEndpoint(name, each.address, each.port))
  // Stored metadata may list a node under a name.
  if (isMember(text)) return text
  const names = (await resolveHost(host)).map((each) => (text.includes(":") ? formatEndpoint(each, port) : each))
  return names.find(isMember) ?? (names[0] as string)
}
