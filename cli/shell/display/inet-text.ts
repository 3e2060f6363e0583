import { formatInet } from "../../../data/types/inet.ts"

/** Formats an address like inet_ntop, which prints an IPv4 address inside an IPv6 address in dotted notation. */
export function inetText(bytes: Buffer): string {
  if (bytes.length === 16 && bytes.readBigUInt64BE(0) === 0n) {
    const prefix = bytes.readUInt32BE(8)
    if (prefix === 0xffff) return "::ffff:" + formatInet(bytes.subarray(12))
    if (prefix === 0 && bytes.readUInt16BE(12) !== 0) return "::" + formatInet(bytes.subarray(12))
  }
  return formatInet(bytes)
}
