import { writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, test } from "vitest"
import { encryptionSettings, encryptionWarnings } from "./encryption-settings.ts"
import { readSecret } from "./secrets.ts"
import { securitySettings } from "./security-settings.ts"

const OPTIONS = { authenticator: "AllowAllAuthenticator", authorizer: "AllowAllAuthorizer", defaultSuperuser: false }

test("the superuser's password comes from the environment, is Cassandra's default on request, or is left to be generated", () => {
  const passwordOf = (options: object, environment: NodeJS.ProcessEnv): string | null =>
    securitySettings({ ...OPTIONS, ...options }, environment).superuserPassword
  expect(passwordOf({}, {})).toBeNull()
  expect(passwordOf({}, { CASSANDRA_SUPERUSER_PASSWORD: "" })).toBeNull()
  expect(passwordOf({}, { CASSANDRA_SUPERUSER_PASSWORD: "mine" })).toBe("mine")
  expect(passwordOf({ defaultSuperuser: true }, {})).toBe("cassandra")
})

test("authorization requires authentication", () => {
  expect(() => securitySettings({ ...OPTIONS, authorizer: "CassandraAuthorizer" }, {})).toThrow(
    "AllowAllAuthenticator can't be used with CassandraAuthorizer",
  )
})

test("encryption options have the same form as in cassandra.yaml", () => {
  expect(encryptionSettings("client", "{enabled: false, keystore: x}")).toBeNull()
  expect(
    encryptionSettings(
      "client",
      "{enabled: true, optional: true, keystore: n.p12, keystore_password: 123, truststore: ca.pem, require_client_auth: optional, protocol: TLSv1.3}",
    ),
  ).toEqual({
    files: { keystore: "n.p12", keystorePassword: "123", truststore: "ca.pem", minVersion: "TLSv1.3" },
    isOptional: true,
    clientCertificates: "optional",
    verifiesEndpoint: false,
  })
  expect(
    encryptionSettings(
      "server",
      "{internode_encryption: all, keystore: n.pem, truststore: ca.pem, require_endpoint_verification: true}",
    ),
  ).toMatchObject({ clientCertificates: "required", verifiesEndpoint: true })
  expect(encryptionSettings("server", "{keystore: n.pem}")).toBeNull()
})

test("a truststore also applies without client certificates, because it completes the node's own chain", () => {
  const settings = encryptionSettings("client", "{enabled: true, keystore: n.pem, truststore: ca.pem}")
  expect(settings?.files.truststore).toBe("ca.pem")
})

test.each([
  ["client", "nothing", "expected settings"],
  ["client", "{enabled: true}", "keystore is missing"],
  ["client", "{enabled: yes please}", "enabled must be true or false"],
  ["client", "{enabled: true, key: n.pem}", "unknown setting key"],
  ["client", "{enabled: true, keystore: n.pem, require_client_auth: true}", "only be checked with a truststore"],
  ["server", "{internode_encryption: dc, keystore: n.pem}", "internode_encryption must be all or none"],
  ["server", "{internode_encryption: all, keystore: n.pem}", "only be checked with a truststore"],
  ["client", "{enabled: true, keystore: n.pem, protocol: SSLv3}", "protocol must be TLS"],
  ["client", "{enabled: true, keystore: n.pem, accepted_protocols: [TLSv1.1]}", "allow neither TLSv1.2 nor TLSv1.3"],
  [
    "client",
    "{enabled: true, keystore: n.pem, cipher_suites: [SSL_RSA_WITH_RC4_128_MD5]}",
    "none of the cipher_suites",
  ],
  ["client", "{enabled: true, keystore: n.pem, require_endpoint_verification: yes}", "only between nodes"],
] as const)("%s %s: %s", (side, text, message) => {
  expect(() => encryptionSettings(side, text)).toThrow(message)
})

test("a secret is the first line of its file, and has a minimum length", () => {
  const path = join(tmpdir(), `secret-${process.pid}`)
  writeFileSync(path, "  0123456789abcdef  \nmore\n")
  expect(readSecret(path)).toBe("0123456789abcdef")
  writeFileSync(path, "short\n")
  expect(() => readSecret(path)).toThrow("at least 16 characters")
})

test.each(["@hunter", "*hunter", "!hunter x", "|hunter"])("the YAML password %s is refused, not shown", (given) => {
  const text = `enabled: true\nkeystore: n.p12\nkeystore_password: ${given}`
  const read = (): unknown => encryptionSettings("client", text)
  expect(read).toThrow("invalid YAML")
  expect(read).not.toThrow("hunter")
})

test.each(["0123", "no", "1e3", "1.50"])("the password %s stays text", (password) => {
  const settings = encryptionSettings("client", `{enabled: yes, keystore: n.p12, keystore_password: ${password}}`)
  expect(settings?.files.keystorePassword).toBe(password)
})

test("a truststore has its own password", () => {
  const text = "{enabled: true, keystore: n.p12, keystore_password: a, truststore: t.p12, truststore_password: 0123}"
  expect(encryptionSettings("client", text)?.files).toMatchObject({ keystorePassword: "a", truststorePassword: "0123" })
})

test.each([
  ["cipher_suites: [TLS_AES_128_GCM_SHA256, SSL_RSA_WITH_RC4_128_MD5]", "cipher_suites SSL_RSA_WITH_RC4_128_MD5"],
  ["accepted_protocols: [TLSv1, TLSv1.2]", "accepted_protocols TLSv1"],
  ["optional: true", "unencrypted nodes are rejected"],
  ["outbound_keystore: out.pem", "ignoring outbound_keystore"],
  ["enable_legacy_ssl_storage_port: true", "nodes use TLS on storage_port"],
  ["ssl_context_factory: {class_name: com.example.Vault}", "ignoring ssl_context_factory"],
])("%s is accepted with a warning", (option, warning) => {
  const text = `{internode_encryption: all, keystore: n.pem, truststore: ca.pem, ${option}}`
  expect(encryptionSettings("server", text)).toMatchObject({ isOptional: false })
  expect(encryptionWarnings("server", text)).toEqual([expect.stringContaining(warning)])
})
