// Parses client_encryption_options and server_encryption_options. They have the same keys as in cassandra.yaml, written
// as YAML on one line:
//
//   --client-encryption-options '{enabled: true, keystore: node.pem, truststore: ca.pem, require_client_auth: true}'
//
// A keystore is either PKCS #12, or a PEM file with the key and certificates, as for Cassandra's
// PEMBasedSslContextFactory. ScyllaDB's `certificate` and `keyfile` can replace it. A truststore is PKCS #12 or PEM.
import { cipherSuites } from "../../runtime/real/cipher-suites.ts"
import type { TlsFilesOptions } from "../../runtime/real/tls-files.ts"
import { parseYaml } from "./parse-yaml.ts"
import { type Section, classOf, isOn, isSection, listOf, sectionOf, textOf } from "./yaml-values.ts"

export interface EncryptionSettings {
  readonly files: TlsFilesOptions
  /** Whether clients may also connect without TLS. */
  readonly isOptional: boolean
  readonly clientCertificates: "none" | "optional" | "required"
  /** Whether the peer's certificate must contain its address. */
  readonly verifiesEndpoint: boolean
}

type Side = "client" | "server"

/**
 * The keys that both sides accept. The last two need no effect: a file's type is detected from its contents, and
 * `algorithm` only selects a Java class.
 */
const COMMON = [
  "enabled",
  "optional",
  "keystore",
  "keystore_password",
  "certificate",
  "keyfile",
  "truststore",
  "truststore_password",
  "require_client_auth",
  "require_endpoint_verification",
  "protocol",
  "accepted_protocols",
  "cipher_suites",
  "ssl_context_factory",
  "store_type",
  "algorithm",
]
const LEGACY_PORT_KEYS = ["legacy_ssl_storage_port_enabled", "enable_legacy_ssl_storage_port"]
const KNOWN = {
  client: COMMON,
  server: [...COMMON, "internode_encryption", "outbound_keystore", "outbound_keystore_password", ...LEGACY_PORT_KEYS],
}
const VERSIONS = ["TLSv1.2", "TLSv1.3"]
const FILE_FACTORIES = ["DefaultSslContextFactory", "PEMBasedSslContextFactory"]

/**
 * Parses the encryption options of one side. Returns null if encryption is disabled. Throws an Error that names the
 * invalid setting.
 */
export function encryptionSettings(side: Side, text: string | undefined): EncryptionSettings | null {
  if (text === undefined) return null
  const name = `${side}_encryption_options`
  const options = parseOptions(name, text)
  const unknown = Object.keys(options).filter((key) => !KNOWN[side].includes(key))
  if (unknown.length > 0)
    throw new Error(`${name}: unknown setting ${unknown.join(", ")}; the settings are ${KNOWN[side].join(", ")}`)
  if (!isEncrypted(side, options)) return null
  const { keystore = options["certificate"], keyfile, keystore_password: password, truststore } = options
  const { truststore_password: trustPassword } = options
  if (typeof keystore !== "string") throw new Error(`${name}: keystore is missing`)
  const clientCertificates = clientCertificatesOf(side, options)
  if (clientCertificates !== "none" && typeof truststore !== "string")
    throw new Error(`${name}: certificates can only be checked with a truststore`)
  const verifiesEndpoint = isOn(options, "require_endpoint_verification", name)
  if (verifiesEndpoint && side === "client")
    throw new Error(`${name}: require_endpoint_verification is supported only between nodes`)
  return {
    files: {
      keystore,
      ...(typeof keyfile === "string" ? { keyfile } : {}),
      ...(password === undefined ? {} : { keystorePassword: textOf(password, `${name}: keystore_password`) }),
      ...(typeof truststore === "string" ? { truststore } : {}),
      ...(trustPassword === undefined
        ? {}
        : { truststorePassword: textOf(trustPassword, `${name}: truststore_password`) }),
      ...handshakeOptions(name, options),
    },
    isOptional: isOn(options, "optional", name) && side === "client",
    clientCertificates,
    verifiesEndpoint,
  }
}

/** Returns a warning for each of the options that the node accepts but does not follow. */
export function encryptionWarnings(side: Side, text: string | undefined): string[] {
  if (text === undefined) return []
  const name = `${side}_encryption_options`
  const options = parseOptions(name, text)
  const warnings: string[] = []
  const warn = (message: string): void => void warnings.push(`${name}: ${message}`)
  if (!isEncrypted(side, options)) {
    const cause = side === "client" ? "enabled is false" : "internode_encryption is none"
    const idle = ["enabled", "optional", "require_client_auth", "require_endpoint_verification"].filter(
      (key) => !/^(false|no|off)$/i.test(String(options[key] ?? "false")),
    )
    // Stock files name a keystore too, but they switch encryption off explicitly.
    if (options[side === "client" ? "enabled" : "internode_encryption"] === undefined)
      for (const key of ["keystore", "certificate"]) if (options[key] !== undefined) idle.push(key)
    if (idle.length > 0) warn(`ignoring ${idle.join(", ")}: there is no TLS, because ${cause}`)
    return warnings
  }
  const { unsupported } = cipherSuites(listOf(options["cipher_suites"] ?? [], `${name}: cipher_suites`))
  if (unsupported.length > 0) warn(`ignoring unsupported cipher_suites ${unsupported.join(", ")}`)
  const old = listOf(options["accepted_protocols"] ?? [], name).filter((version) => !VERSIONS.includes(version))
  if (old.length > 0) warn(`ignoring unsupported accepted_protocols ${old.join(", ")}`)
  if (options["ssl_context_factory"] !== undefined) {
    const factory = classOf(options["ssl_context_factory"], `${name}: ssl_context_factory`)
    if (!FILE_FACTORIES.includes(factory.name) || Object.keys(factory.parameters).length > 0)
      warn("ignoring ssl_context_factory: only the keystore and truststore files are used")
  }
  if (side === "client") return warnings
  if (isOn(options, "optional", name)) warn("ignoring optional: unencrypted nodes are rejected")
  if (options["outbound_keystore"] !== undefined) warn("ignoring outbound_keystore: keystore serves both directions")
  if (LEGACY_PORT_KEYS.some((key) => isOn(options, key, name)))
    warn("ignoring legacy_ssl_storage_port_enabled: nodes use TLS on storage_port")
  return warnings
}

/** Whether the options of one side enable TLS. */
export function isEncrypted(side: Side, options: Section): boolean {
  const name = `${side}_encryption_options`
  if (side === "client") return isOn(options, "enabled", name)
  const { internode_encryption: wanted = "none" } = options
  if (wanted !== "all" && wanted !== "none")
    throw new Error(`${name}: internode_encryption must be all or none; encrypting only some links is not supported`)
  return wanted === "all"
}

function parseOptions(name: string, text: string): Section {
  const given = parseYaml(text)
  if (!isSection(given)) throw new Error(`${name}: expected settings, as in {enabled: true, keystore: node.pem}`)
  return sectionOf(given, name)
}

function clientCertificatesOf(side: Side, options: Section): EncryptionSettings["clientCertificates"] {
  const { require_client_auth: wanted = side === "server" ? "required" : "false" } = options
  if (wanted === "optional" || wanted === "required") return wanted
  try {
    return isOn({ wanted }, "wanted", side) ? "required" : "none"
  } catch {
    throw new Error(`${side}_encryption_options: require_client_auth must be true, false or optional`)
  }
}

/** Returns the TLS versions and cipher suites that `protocol`, `accepted_protocols` and `cipher_suites` allow. */
function handshakeOptions(name: string, options: Section): Partial<TlsFilesOptions> {
  const { protocol = "TLS", accepted_protocols: accepted = VERSIONS, cipher_suites: names = [] } = options
  if (protocol !== "TLS" && protocol !== "TLSv1.2" && protocol !== "TLSv1.3")
    throw new Error(`${name}: protocol must be TLS, TLSv1.2 or TLSv1.3`)
  const versions = listOf(accepted, `${name}: accepted_protocols`)
  const { ciphers, unsupported, excludesTls12, excludesTls13 } = cipherSuites(listOf(names, `${name}: cipher_suites`))
  if (ciphers === "" && unsupported.length > 0)
    throw new Error(`${name}: none of the cipher_suites is supported: ${unsupported.join(", ")}`)
  const hasTls12 = versions.includes("TLSv1.2") && protocol !== "TLSv1.3" && !excludesTls12
  const hasTls13 = versions.includes("TLSv1.3") && !excludesTls13
  if (!hasTls12 && !hasTls13)
    throw new Error(`${name}: protocol, accepted_protocols and cipher_suites allow neither TLSv1.2 nor TLSv1.3`)
  return {
    ...(hasTls12 ? {} : { minVersion: "TLSv1.3" }),
    ...(hasTls13 ? {} : { maxVersion: "TLSv1.2" }),
    ...(ciphers === "" ? {} : { ciphers }),
  }
}
