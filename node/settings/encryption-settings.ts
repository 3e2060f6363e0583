// Parses client_encryption_options and server_encryption_options. They have the same keys as in cassandra.yaml, written
// as YAML on one line:
//
//   --client-encryption-options '{enabled: true, keystore: node.pem, truststore: ca.pem, require_client_auth: true}'
//
// A keystore is either PKCS #12, or a PEM file with the key and certificates, as for Cassandra's
// PEMBasedSslContextFactory. A truststore is a PEM file.
import { readFileSync } from "node:fs"
import type { TlsFilesOptions } from "../../runtime/real/tls-files.ts"
import { parseYaml } from "./parse-yaml.ts"

export interface EncryptionSettings {
  readonly files: TlsFilesOptions
  /** Whether clients may also connect without TLS. */
  readonly isOptional: boolean
  readonly clientCertificates: "none" | "optional" | "required"
  /** Whether the peer's certificate must contain its address. */
  readonly verifiesEndpoint: boolean
}

/**
 * The keys that both sides accept. The last three are ignored: a file's type is detected from its contents, and a PEM
 * truststore has no password.
 */
const COMMON = [
  "enabled",
  "keystore",
  "keystore_password",
  "truststore",
  "require_client_auth",
  "protocol",
  "cipher_suites",
  "store_type",
  "ssl_context_factory",
  "truststore_password",
]
const KNOWN = {
  client: [...COMMON, "optional"],
  server: [...COMMON, "internode_encryption", "require_endpoint_verification"],
}

/**
 * Parses the encryption options of one side. Returns null if encryption is disabled. Throws an Error that names the
 * invalid setting.
 */
export function encryptionSettings(side: "client" | "server", text: string | undefined): EncryptionSettings | null {
  if (text === undefined) return null
  const name = `${side}_encryption_options`
  const given = parseYaml(text)
  if (typeof given !== "object" || given === null || Array.isArray(given))
    throw new Error(`${name}: expected settings, as in {enabled: true, keystore: node.pem}`)
  const options = given as Readonly<Record<string, unknown>>
  const unknown = Object.keys(options).filter((key) => !KNOWN[side].includes(key))
  if (unknown.length > 0)
    throw new Error(`${name}: unknown setting ${unknown.join(", ")}; the settings are ${KNOWN[side].join(", ")}`)
  if (!isEnabled(side, name, options)) return null
  const {
    keystore,
    keystore_password: password,
    truststore,
    require_client_auth: auth = side === "server",
    protocol,
  } = options
  if (typeof keystore !== "string") throw new Error(`${name}: keystore is missing`)
  if (typeof auth !== "boolean" && auth !== "optional")
    throw new Error(`${name}: require_client_auth must be true, false or optional`)
  if (auth !== false && typeof truststore !== "string")
    throw new Error(`${name}: certificates can only be checked with a truststore`)
  if (protocol !== undefined && protocol !== "TLS" && protocol !== "TLSv1.2" && protocol !== "TLSv1.3")
    throw new Error(`${name}: protocol must be TLS, TLSv1.2 or TLSv1.3`)
  return {
    files: {
      keystore,
      ...(password === undefined ? {} : { keystorePassword: String(password) }),
      ...(typeof truststore === "string" ? { truststore } : {}),
      ...(protocol === "TLSv1.3" ? { minVersion: protocol } : {}),
      ...(options["cipher_suites"] === undefined
        ? {}
        : { ciphers: ([] as unknown[]).concat(options["cipher_suites"]).join(":") }),
    },
    isOptional: isTrue(name, options, "optional"),
    clientCertificates: auth === true ? "required" : auth === false ? "none" : "optional",
    verifiesEndpoint: isTrue(name, options, "require_endpoint_verification"),
  }
}

function isEnabled(side: "client" | "server", name: string, options: Readonly<Record<string, unknown>>): boolean {
  if (side === "client") return isTrue(name, options, "enabled")
  const { internode_encryption: wanted = "none" } = options
  if (wanted !== "all" && wanted !== "none")
    throw new Error(`${name}: internode_encryption must be all or none; encrypting only some links is not supported`)
  return wanted === "all"
}

function isTrue(name: string, options: Readonly<Record<string, unknown>>, key: string): boolean {
  const value = options[key] ?? false
  if (typeof value !== "boolean") throw new Error(`${name}: ${key} must be true or false`)
  return value
}

const MIN_SECRET_LENGTH = 16

/** Reads a secret from the first line of a file. Throws if it is too short. */
export function readSecret(path: string): string {
  const secret = (readFileSync(path, "utf8").split("\n")[0] ?? "").trim()
  if (secret.length < MIN_SECRET_LENGTH)
    throw new Error(`${path}: a secret must have at least ${MIN_SECRET_LENGTH} characters`)
  return secret
}
