// Decides where `belvedere node --console` listens. The console must never be an easier way in than the client port.
import type { NodeConfig } from "../../node/settings/config.ts"
import { OPEN } from "../../node/settings/security-settings.ts"
import { type Endpoint, isLoopbackAddress, isWildcard } from "../../runtime/endpoint.ts"

export interface ConsoleOptions {
  readonly console: boolean
  readonly consoleAddress?: string
  readonly consolePort: number
}

/** The HTTPS endpoint, or the loopback side of the admin port. */
export type ConsolePlace = Endpoint | "admin port"

/** Returns null if the console is off. Throws an error for the user if the options conflict. */
export function consolePlace(
  { console: isOn, consoleAddress: address, consolePort }: ConsoleOptions,
  {
    security = OPEN,
    testing,
    adminAddress,
    machine,
  }: Pick<NodeConfig, "security" | "testing" | "adminAddress" | "machine">,
): ConsolePlace | null {
  if (!isOn && address !== undefined) throw new Error("--console-address requires --console")
  if (!isOn) return null
  if (testing)
    throw new Error("--console cannot be combined with --testing or belvedere start, which has its own console")
  if (address === undefined) {
    if (security.clientEncryption?.clientCertificates === "required")
      throw new Error("clients need certificates, which the admin port cannot check: add --console-address")
    if (!isLoopbackAddress(adminAddress) && !isWildcard(adminAddress))
      throw new Error("--console needs an --admin-address that includes loopback, or else --console-address")
    return "admin port"
  }
  const missing = [
    security.hasLogins || isLoopbackAddress(address) ? [] : "logins (--authenticator PasswordAuthenticator)",
    security.clientEncryption === null ? "TLS (--client-encryption-options)" : [],
  ].flat()
  if (missing.length > 0)
    throw new Error(`--console-address requires ${missing.join(" and ")}. --console alone serves this machine`)
  return { address, port: consolePort + (machine?.index ?? 0) }
}
