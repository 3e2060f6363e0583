// Address ranges in CIDR notation, and the named groups of them from which roles may connect.
import type { Buffer } from "../runtime/pure.ts"
import { formatInet, parseInet } from "./types/inet.ts"

export interface CidrGroup {
  readonly name: string
  /** As `canonicalCidr` writes them. */
  readonly cidrs: readonly string[]
}

/** "10.1.2.3/16" is "10.1.0.0/16". Null: the text is no range. */
export function canonicalCidr(text: string): string | null {
  const [, address = "", bits] = /^(.+)\/(\d{1,3})$/.exec(text) ?? []
  const bytes = bits === undefined ? null : parseInet(address)
  return bytes === null || Number(bits) > 8 * bytes.length ? null : rangeOf(bytes, Number(bits))
}

/** The groups that have the narrowest range in which the address lies, as Cassandra chooses them. */
export function groupsOfAddress(groups: readonly CidrGroup[], address: string): string[] {
  const bytes = parseInet(address)
  if (bytes === null) return []
  for (let bits = 8 * bytes.length; bits >= 0; bits--) {
    const range = rangeOf(bytes, bits)
    const found = groups.filter(({ cidrs }) => cidrs.includes(range))
    if (found.length > 0) return found.map(({ name }) => name)
  }
  return []
}

/** Of "address:port" and "[address]:port". */
export function addressOf(remote: string): string {
  return remote.slice(0, remote.lastIndexOf(":")).replace(/^\[(.*)\]$/, "$1")
}

function rangeOf(address: Buffer, bits: number): string {
  return `${formatInet(address.map((byte, index) => byte & (0xff00 >> Math.min(Math.max(bits - 8 * index, 0), 8))))}/${bits}`
}
