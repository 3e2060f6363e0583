// Checks the names of cipher suites against OpenSSL's own table, and in real handshakes.
import { execFileSync } from "node:child_process"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import type { AddressInfo } from "node:net"
import { connect, createServer, getCiphers } from "node:tls"
import { afterAll, expect, test } from "vitest"
import { cipherSuites } from "../../runtime/real/cipher-suites.ts"
import { TlsFiles } from "../../runtime/real/tls-files.ts"
import { canShakeHands } from "../../runtime/real/handshake-check.ts"
import { makeCertificates } from "../../runtime/testdata/certificates.ts"
import { type EncryptionSettings, encryptionSettings } from "./encryption-settings.ts"

const certificates = makeCertificates()
afterAll(() => certificates.remove())

test("standard names translate as in OpenSSL's table", () => {
  const table = execFileSync("openssl", ["ciphers", "-stdname", "HIGH:!PSK:!SRP:!aNULL"], { encoding: "utf8" })
  const pairs = [...table.matchAll(/^(\w+) +- (\S+)/gm)].filter(([, , own = ""]) =>
    getCiphers().includes(own.toLowerCase()),
  )
  expect(pairs.length).toBeGreaterThan(20)
  expect(pairs.map(([, standard = ""]) => cipherSuites([standard]).ciphers)).toEqual(pairs.map(([, , own]) => own))
})

const ECDSA = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"

test.each([
  [`cipher_suites: [${ECDSA}, SSL_RSA_WITH_RC4_128_MD5, TLS_EMPTY_RENEGOTIATION_INFO_SCSV]`, ECDSA],
  [`cipher_suites: "${ECDSA}, TLS_AES_128_GCM_SHA256"`, "TLS_AES_128_GCM_SHA256"],
  ["cipher_suites: [ECDHE-ECDSA-AES256-GCM-SHA384], accepted_protocols: [TLSv1.2]", ECDSA],
])("a handshake with %s selects %s", async (option, suite) => {
  const keys = `certificate: ${certificates.path("server.crt")}, keyfile: ${certificates.path("server.key")}`
  const settings = encryptionSettings("client", `{enabled: true, ${keys}, ${option}}`) as EncryptionSettings
  const files = new TlsFiles(settings.files, () => undefined)
  const server = createServer(files.current, (peer) => peer.on("error", () => undefined)).listen(0, "127.0.0.1")
  await once(server, "listening")
  const { port } = server.address() as AddressInfo
  const socket = connect({ host: "127.0.0.1", port, ca: readFileSync(certificates.authority) })
  try {
    await once(socket, "secureConnect")
    expect(socket.getCipher().standardName).toBe(suite)
  } finally {
    socket.destroy()
    server.close()
    files.stop()
  }
})

test("suites that do not fit the certificate are reported when the files are loaded", async () => {
  const filesWith = (suite: string, log: (line: string) => void): TlsFiles => {
    const keys = `certificate: ${certificates.path("server.crt")}, keyfile: ${certificates.path("server.key")}`
    const settings = encryptionSettings("client", `{enabled: true, ${keys}, cipher_suites: [${suite}]}`)
    return new TlsFiles((settings as EncryptionSettings).files, log)
  }
  const line = await new Promise((resolve) => filesWith(ECDSA.replace("ECDSA", "RSA"), resolve).stop())
  expect(line).toContain("none of the cipher_suites can be used with the key in")
  for (const suite of [ECDSA, "TLS_AES_128_GCM_SHA256"]) {
    const files = filesWith(suite, () => undefined)
    files.stop()
    expect(await canShakeHands(files.current)).toBe(true)
  }
})
