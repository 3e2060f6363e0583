// is-first-seed.mjs SEEDS ADDRESS...: exits with code 0 if the first seed is one of the addresses. Each may be a host name.
import { lookup } from "node:dns/promises"
import { isIPv6 } from "node:net"

async function resolve(host) {
  const found = await lookup(host.replace(/^\[|\]$/g, ""), { all: true }).catch(() => [])
  return found.map(({ address }) => address)
}

const [seeds, ...hosts] = process.argv.slice(2)
const [first] = seeds.split(",")
const own = (await Promise.all(hosts.map(resolve))).flat()
const addresses = await resolve(isIPv6(first) ? first : first.replace(/:\d+$/, ""))
process.exit(addresses.some((address) => own.includes(address)) ? 0 : 1)
