// Tries TLS options against themselves, in memory. OpenSSL accepts cipher suites that do not fit the certificate's key,
// and then fails every handshake.
import { duplexPair } from "node:stream"
import { type SecureContextOptions, connect, createServer } from "node:tls"

/** Resolves to whether a client that offers the same suites and versions completes a handshake. */
export function canShakeHands(options: SecureContextOptions): Promise<boolean> {
  const [serverEnd, clientEnd] = duplexPair()
  const { ciphers, minVersion, maxVersion } = options
  return new Promise<boolean>((resolve) => {
    createServer(options, (socket) => socket.on("error", () => undefined))
      .on("tlsClientError", () => resolve(false))
      .emit("connection", serverEnd)
    // Both ends are this process, so the certificate needs no check.
    connect({ socket: clientEnd, ciphers, minVersion, maxVersion, rejectUnauthorized: false })
      .on("secureConnect", () => resolve(true))
      .on("error", () => resolve(false))
  }).finally(() => {
    serverEnd.destroy()
    clientEnd.destroy()
  })
}
