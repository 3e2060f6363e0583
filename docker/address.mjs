// Prints the default listen address of a node in a container. That is the container's only address or, if it is on
// several networks, the address that routes to the first resolvable seed in CASSANDRA_SEEDS. Seeds that start at the
// same time may not resolve yet, so this retries for up to ten seconds and then falls back to the first address.
// A container without an IPv4 address uses its first IPv6 address that is not link-local.
import { createSocket } from "node:dgram"
import { once } from "node:events"
import { networkInterfaces } from "node:os"
import { setTimeout as sleep } from "node:timers/promises"

const ATTEMPTS = 50
const PAUSE_MS = 200

/** Returns the local address that routes to `host`, or null if the host has no DNS entry or route. Sends no packets. */
async function addressTowards(host) {
  const socket = createSocket("udp4")
  try {
    socket.connect(7000, host)
    await once(socket, "connect")
    return socket.address().address
  } catch {
    return null
  } finally {
    socket.close()
  }
}

async function choose(addresses, seeds) {
  if (addresses.length <= 1 || seeds.length === 0) return addresses[0]
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    for (const seed of seeds) {
      const address = await addressTowards(seed)
      if (addresses.includes(address)) return address
    }
    await sleep(PAUSE_MS)
  }
  return addresses[0]
}

const interfaces = Object.values(networkInterfaces()).flat()
const addresses = interfaces.filter((one) => one.family === "IPv4" && !one.internal).map((one) => one.address)
const seeds = (process.env.CASSANDRA_SEEDS ?? "")
  .split(",")
  .map((seed) => seed.trim().replace(/:\d+$/, ""))
  .filter((seed) => seed !== "")
const ipv6 = interfaces.find((one) => one.family === "IPv6" && !one.internal && one.scopeid === 0)
const address = (await choose(addresses, seeds)) ?? ipv6?.address
if (address === undefined) {
  process.stderr.write("This container has no address besides loopback: set CASSANDRA_LISTEN_ADDRESS.\n")
  process.exit(1)
}
process.stdout.write(`${address}\n`)
