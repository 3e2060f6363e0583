// Builds, parses and compares endpoints: a host name or IP address with a port, as in "10.0.0.1:7000", "db1:7000" or
// "[fd00::1]:7000". Nothing here resolves a name (see real/resolve-host.ts).

export interface Endpoint {
  /** A host name, or an IP address without brackets. */
  readonly address: string
  readonly port: number
}

const HOST = /^[^\s/?#@\\\p{Cc}]{1,255}$/u
const MAX_PORT = 65_535

/** Checks that `address` looks like a host name or IP address and that `port` is valid. The host need not exist. */
export function isEndpoint(address: unknown, port: unknown): boolean {
  const isPort = typeof port === "number" && Number.isInteger(port) && port >= 0 && port <= MAX_PORT
  return isPort && typeof address === "string" && HOST.test(address)
}

/** Joins an address and a port for a message, a key or a URL. An IPv6 address gets brackets. */
export function formatEndpoint(address: string, port: number | string): string {
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`
}

/**
 * Parses an endpoint that a user wrote, where the port is optional. The address is returned in canonical form. Throws
 * an Error that quotes the invalid text.
 */
export function parseEndpoint(text: string, defaultPort: number): Endpoint {
  const trimmed = text.trim()
  const { address, port } = endsWithPort(trimmed, defaultPort)
    ? splitEndpoint(trimmed)
    : { address: canonicalAddress(trimmed), port: defaultPort }
  const isMalformed = /[[\]]/.test(address) || (address.includes(":") && canonicalIpv6(address) === null)
  if (isMalformed || port === 0 || !isEndpoint(address, port))
    throw new Error(`not an address with an optional port: "${text}"`)
  return { address, port }
}

/** Splits an endpoint that is known to end with a port, so that an IPv6 address needs no brackets. */
export function splitEndpoint(text: string): Endpoint {
  const colon = text.lastIndexOf(":")
  return { address: canonicalAddress(text.slice(0, Math.max(colon, 0))), port: Number(text.slice(colon + 1)) }
}

/**
 * Returns the one spelling of an IPv6 address by which nodes are compared: that of RFC 5952, without brackets. An
 * IPv4-mapped address becomes the IPv4 address. Any other text is returned unchanged.
 */
export function canonicalAddress(text: string): string {
  return canonicalIpv6(text.replace(/^\[(.*)\]$/, "$1")) ?? text
}

/** Whether `text`, an address in any spelling with or without a port, refers to the endpoint. */
export function namesEndpoint(text: string, address: string, port: number): boolean {
  const own = canonicalAddress(address)
  if (canonicalAddress(text) === own) return true
  const named = splitEndpoint(text)
  return named.address === own && named.port === port
}

/** Whether binding to the address listens on all interfaces. */
export function isWildcard(address: string): boolean {
  return address === "0.0.0.0" || address === "::"
}

/**
 * Without brackets, the last group of an IPv6 address looks like a port. It counts as one only if the text is no
 * address otherwise, or in the forms "fd00::1:7000" (the default port) and "::1:7001" (loopback), which existing
 * configurations contain.
 */
function endsWithPort(text: string, defaultPort: number): boolean {
  if (!/:\d+$/.test(text)) return false
  if (canonicalIpv6(text) === null) return true
  const { address, port } = splitEndpoint(text)
  return address === "::1" || (port === defaultPort && canonicalIpv6(address) !== null)
}

/** Returns null if the text is not an IPv6 address. A zone, as in "fe80::1%eth0", is kept. */
function canonicalIpv6(text: string): string | null {
  const [, address, zone = ""] = /^([\da-f]*:[\da-f:.]+)(%[\w.-]+)?$/i.exec(text) ?? []
  if (address === undefined || !URL.canParse(`http://[${address}]`)) return null
  const canonical = new URL(`http://[${address}]`).hostname.slice(1, -1)
  const mapped = /^::ffff:(\w+):(\w+)$/.exec(canonical)
  if (mapped === null) return canonical + zone
  const groups = mapped.slice(1).map((group) => Number.parseInt(group, 16))
  return groups.flatMap((group) => [group >> 8, group & 0xff]).join(".")
}

/** False for every host name, even one that begins with "127.". */
export function isLoopbackAddress(address: string): boolean {
  return address === "::1" || /^(::ffff:)?127(\.\d+){3}$/.test(address)
}
