// Addresses that arrive from the network, and are dialled or stored later.

const HOST = /^[^\s/?#@\\\p{Cc}]{1,255}$/u
const MAX_PORT = 65_535

/** Whether the two have the form of a host name or IP address and a port. The host need not exist. */
export function isEndpoint(address: unknown, port: unknown): boolean {
  const isPort = typeof port === "number" && Number.isInteger(port) && port >= 0 && port <= MAX_PORT
  return isPort && typeof address === "string" && HOST.test(address)
}
