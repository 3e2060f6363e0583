import { isIPv4 } from "node:net"
import { InvalidArgumentError } from "commander"

/** Parses an option's value as an IPv4 address or `localhost`. */
export function ipv4(text: string): string {
  if (text === "localhost") return "127.0.0.1"
  if (!isIPv4(text)) throw new InvalidArgumentError("expected an IPv4 address")
  return text
}
