// Validates addresses that arrive from the network, before they are stored or connected to.

const HOST = /^[^\s/?#@\\\p{Cc}]{1,255}$/u
const MAX_PORT = 65_535

/** Checks that `address` looks like a host name or IP address and that `port` is valid. The host need not exist. */
export function isEndpoint(address: unknown, port: unknown): boolean {
  const isPort = typeof port === "number" && Number.isInteger(port) && port >= 0 && port <= MAX_PORT
  return isPort && typeof address === "string" && HOST.test(address)
}
