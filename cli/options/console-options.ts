// Decides where `belvedere node --console` listens. The console must never be an easier way in than the client port.
import type { NodeConfig } from "../../node/settings/config.ts"
import { OPEN } from "../../node/settings/security-settings.ts"
import { type Endpoint, isLoopbackAddress, isWildcard } from "../../runtime/endpoint.ts"

export interface ConsoleOptions {
  readonly console: boolean
  readonly consoleAddress?: string
  readonly consolePort: number
  readonly consoleOrigin?: string
}

/** A port that serves only the console. It has TLS if the client port does. */
export interface ConsolePort extends Endpoint {
  /** The origin under which a proxy publishes the port. */
  readonly publicOrigin?: string
}

/** The admin port serves the console on loopback only. No proxy may publish it, because it trusts callers from there. */
export type ConsolePlace = ConsolePort | "admin port"

/** Returns null if the console is off. Throws an error for the user if the options conflict. */
export function consolePlace(
  { console: isOn, consoleAddress: address, consolePort, consoleOrigin }: ConsoleOptions,
  {
    security = OPEN,
    testing,
    adminAddress,
    machine,
  }: Pick<NodeConfig, "security" | "testing" | "adminAddress" | "machine">,
): ConsolePlace | null {
  if (!isOn && address !== undefined) throw new Error("--console-address requires --console")
  if (!isOn && consoleOrigin !== undefined) throw new Error("--console-origin requires --console")
  if (!isOn) return null
  if (testing)
    throw new Error("--console cannot be combined with --testing or belvedere start, which has its own console")
  const port = consolePort + (machine?.index ?? 0)
  if (consoleOrigin !== undefined) {
    if (!security.hasLogins) throw new Error("--console-origin requires logins (--authenticator PasswordAuthenticator)")
    return { address: address ?? "127.0.0.1", port, publicOrigin: originOf(consoleOrigin) }
  }
  if (address === undefined) {
    if (security.clientEncryption?.clientCertificates === "required")
      throw new Error("clients need certificates, which the admin port cannot check: add --console-address")
    if (!isLoopbackAddress(adminAddress) && !isWildcard(adminAddress))
      throw new Error("--console needs an --admin-address that includes loopback, or else --console-address")
    return "admin port"
  }
  const missing = [
    security.hasLogins || isLoopbackAddress(address) ? [] : "logins (--authenticator PasswordAuthenticator)",
    security.clientEncryption === null ? "TLS (--client-encryption-options, or --console-origin behind a proxy)" : [],
  ].flat()
  if (missing.length > 0)
    throw new Error(`--console-address requires ${missing.join(" and ")}. --console alone serves this machine`)
  return { address, port }
}

/** Returns the origin as a browser sends it. */
function originOf(text: string): string {
  const url = URL.parse(text)
  if (url?.protocol !== "https:" || url.href !== `${url.origin}/`)
    throw new Error(`--console-origin must be https://HOST or https://HOST:PORT, without a path, but is ${text}`)
  return url.origin
}
