// Tests client and internode TLS, and the authentication that keeps foreign nodes out of a cluster.
import { execFileSync } from "node:child_process"
import { once } from "node:events"
import { readFileSync, writeFileSync } from "node:fs"
import { createConnection } from "node:net"
import { type ConnectionOptions, type TLSSocket, connect } from "node:tls"
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest"
import type { ByteConnection } from "./byte-listener.ts"
import { type LinkSecurity, OPEN_LINKS } from "./real/cluster-secret.ts"
import { RealByteListener, type TlsOptions } from "./real/real-byte-listener.ts"
import { RealClock } from "./real/real-clock.ts"
import { TlsFiles } from "./real/tls-files.ts"
import { WsNetwork } from "./real/ws-network.ts"
import { type Certificates, makeCertificates } from "./testdata/certificates.ts"
import { hasKeepaliveTimer } from "./testdata/kernel-sockets.ts"

let certificates: Certificates
const stops: (() => unknown)[] = []
beforeAll(() => {
  certificates = makeCertificates()
})
afterAll(() => certificates.remove())
afterEach(async () => {
  for (const stop of stops.splice(0)) await stop()
})

async function until(what: string, condition: () => boolean): Promise<void> {
  for (const deadlineMs = performance.now() + 15_000; !condition();) {
    if (performance.now() > deadlineMs) throw new Error(`not ${what}`)
    await new Promise((resolve) => setTimeout(resolve, 5))
  }
}

describe("clients", () => {
  /** Starts an echo server. */
  async function serve(
    options: Partial<TlsOptions> = {},
    log: string[] = [],
    keystore = certificates.server,
    truststore = certificates.authority,
  ): Promise<{ port: number; connections: ByteConnection[] }> {
    const files = new TlsFiles({ keystore, truststore }, (line) => log.push(line), 20)
    const listener = new RealByteListener({ files, isOptional: false, clientCertificates: "none", ...options })
    stops.push(
      () => listener.stop(),
      () => files.stop(),
    )
    const connections: ByteConnection[] = []
    const { port } = await listener.listen("127.0.0.1", 0, (connection) => {
      connections.push(connection)
      return { data: (bytes) => void connection.write(Buffer.from(bytes)), drain: () => {}, close: () => {} }
    })
    return { port, connections }
  }
  /** Sends `text` and returns the response or the error. With null options, it connects without TLS. */
  function roundTrip(port: number, options: ConnectionOptions | null, text = "\x04hello"): Promise<string> {
    return new Promise((resolve) => {
      const socket =
        options === null
          ? createConnection(port, "127.0.0.1")
          : connect({ port, host: "127.0.0.1", ca: readFileSync(certificates.authority), ...options })
      socket.on("data", (bytes) => {
        resolve(bytes.toString())
        socket.destroy()
      })
      socket.on("error", (error) => resolve(`error ${(error as NodeJS.ErrnoException).code}`))
      socket.on("close", () => resolve("closed"))
      socket.write(text)
    })
  }
  const own = (path: string): ConnectionOptions => ({ cert: readFileSync(path), key: readFileSync(path) })

  test("are served only over TLS", async () => {
    const { port, connections } = await serve()
    expect(await roundTrip(port, {})).toBe("\x04hello")
    expect(connections[0]!.encryption).toMatchObject({
      protocol: "TLSv1.3",
      cipherSuite: expect.stringContaining("TLS_"),
    })
    expect(connections[0]!.hasSentAll).toBe(false)
    expect(await roundTrip(port, null)).not.toContain("hello")
    expect(connections).toHaveLength(1)
  })

  test.runIf(process.platform === "linux").for([
    { hasTls: true, isOptional: false },
    { hasTls: true, isOptional: true },
    { hasTls: false, isOptional: true },
  ])("have TCP keepalive (%j)", async ({ hasTls, isOptional }) => {
    const { port } = await serve({ isOptional })
    const socket = hasTls
      ? connect({ port, host: "127.0.0.1", ca: readFileSync(certificates.authority) })
      : createConnection(port, "127.0.0.1")
    stops.unshift(() => socket.destroy())
    socket.write("\x04hello")
    await once(socket, "data")
    await expect.poll(() => hasKeepaliveTimer(port), { timeout: 10_000 }).toBe(true)
  })

  test.for([false, true])("that read slowly show progress within one write (optional TLS: %s)", async (isOptional) => {
    const { port, connections } = await serve({ isOptional })
    const socket = connect({ port, host: "127.0.0.1", ca: readFileSync(certificates.authority) })
    stops.unshift(() => socket.destroy())
    await until("connected", () => connections.length > 0)
    const [connection, totalBytes] = [connections[0]!, 64 << 20]
    let [readBytes, wantedBytes] = [0, 0]
    socket.on("data", ({ length }) => {
      readBytes += length
      if (readBytes >= wantedBytes) socket.pause()
    })
    expect(connection.write(Buffer.alloc(totalBytes))).toBe(false)
    for (let step = 0; step < 2; step++) {
      wantedBytes = connection.sentBytes! + 1
      socket.resume()
      await until("sending", () => connection.sentBytes! >= wantedBytes)
      expect(connection.sentBytes).toBeLessThan(totalBytes)
    }
    wantedBytes = totalBytes
    socket.resume()
    await until("read", () => readBytes === totalBytes)
    expect(connection.sentBytes).toBeGreaterThan(totalBytes)
  })

  test("may connect with or without TLS when encryption is optional", async () => {
    const { port, connections } = await serve({ isOptional: true })
    expect(await roundTrip(port, null)).toBe("\x04hello")
    expect(await roundTrip(port, {})).toBe("\x04hello")
    expect(connections.map(({ encryption }) => encryption?.protocol ?? null)).toEqual([null, "TLSv1.3"])
  })

  test("are checked for required or optional certificates, and untrusted ones are rejected", async () => {
    const { port } = await serve({ clientCertificates: "required" })
    expect(await roundTrip(port, own(certificates.client))).toBe("\x04hello")
    for (const options of [{}, own(certificates.untrusted)])
      expect(await roundTrip(port, options)).not.toContain("hello")
    const { port: relaxed } = await serve({ clientCertificates: "optional" })
    expect(await roundTrip(relaxed, own(certificates.client))).toBe("\x04hello")
    expect(await roundTrip(relaxed, {})).toBe("\x04hello")
    expect(await roundTrip(relaxed, own(certificates.untrusted))).not.toContain("hello")
  })

  test("are admitted by an intermediate authority in the truststore, which an unusable file does not replace", async () => {
    const { authority, client } = certificates.intermediate()
    const log: string[] = []
    const { port } = await serve({ clientCertificates: "required" }, log, certificates.server, authority)
    expect(await roundTrip(port, own(client))).toBe("\x04hello")
    for (const other of [certificates.client, certificates.untrusted])
      expect(await roundTrip(port, own(other))).not.toContain("hello")
    for (const [content, cause] of [
      ["\x30\x82", "the truststore is not PEM, and cannot be read as PKCS #12"],
      ["-----BEGIN nothing", "the truststore has no certificate"],
      ["-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", "certificate 1 of the truststore"],
    ] as const) {
      writeFileSync(authority, content)
      await until("refused", () => log.some((line) => line.includes(`${authority}: ${cause}`)))
      expect(await roundTrip(port, own(client))).toBe("\x04hello")
    }
  })

  test("are admitted by an authority in a PKCS #12 truststore", async () => {
    const [{ authority, client }, truststore] = [certificates.intermediate(), certificates.path("truststore.p12")]
    execFileSync("openssl", [
      "pkcs12",
      "-export",
      "-nokeys",
      "-in",
      authority,
      "-out",
      truststore,
      "-passout",
      "pass:a",
    ])
    const files = new TlsFiles({ keystore: certificates.server, truststore, truststorePassword: "a" }, () => {})
    stops.push(() => files.stop())
    const { port } = await serve({ files, clientCertificates: "required" })
    expect(await roundTrip(port, own(client))).toBe("\x04hello")
    for (const other of [certificates.client, certificates.untrusted])
      expect(await roundTrip(port, own(other))).not.toContain("hello")
  })

  test("see renewed certificates without a restart, and invalid files are ignored", async () => {
    const keystore = certificates.path("renewed.pem")
    writeFileSync(keystore, readFileSync(certificates.server))
    const log: string[] = []
    const { port } = await serve({}, log, keystore)
    const nameOf = (): Promise<string> =>
      new Promise((resolve, reject) => {
        const socket: TLSSocket = connect({ port, host: "127.0.0.1", ca: readFileSync(certificates.authority) }, () => {
          resolve(String(socket.getPeerCertificate().subject.CN))
          socket.destroy()
        })
        socket.on("error", reject)
      })
    expect(await nameOf()).toBe("server")
    certificates.renew(keystore, "renewed")
    await until("were reloaded", () => log.some((line) => line.endsWith("were reloaded")))
    expect(await nameOf()).toBe("renewed")
    writeFileSync(keystore, "-----BEGIN nothing")
    await until("refused", () => log.some((line) => line.startsWith("The new certificates are not used")))
    expect(await nameOf()).toBe("renewed")
  })
})

describe("nodes", () => {
  function tls(keystore: string): Partial<LinkSecurity> {
    const files = new TlsFiles({ keystore, truststore: certificates.authority }, () => {})
    stops.push(() => files.stop())
    return { tls: files, verifiesEndpoint: true, needsCertificates: true }
  }
  /**
   * Starts two nodes that dial each other. Resolves with the messages and the log, once both have received a message or
   * two log lines report the rejection.
   */
  async function link(
    one: Partial<LinkSecurity>,
    other: Partial<LinkSecurity>,
  ): Promise<{ received: string[]; log: string }> {
    const log: string[] = []
    const received: string[] = []
    const networks = [one, other].map((security, index) => {
      const network = new WsNetwork({
        self: index + 1,
        hostId: `host-${index + 1}`,
        clusterName: "test",
        clusterId: "one",
        incarnation: 1,
        listenAddress: "127.0.0.1",
        broadcastAddress: "127.0.0.1",
        listenPort: 0,
        maxQueueBytes: 100_000,
        clock: new RealClock(),
        log: (line) => log.push(line),
        isTesting: false,
        security: { ...OPEN_LINKS, ...security },
      })
      stops.push(() => network.stop())
      return network
    })
    const ports = await Promise.all(networks.map((network) => network.listen()))
    const peers = ports.map(({ port }, index) => ({
      node: index + 1,
      hostId: `host-${index + 1}`,
      address: "127.0.0.1",
      port,
    }))
    networks.forEach((network, index) => {
      network.setPeers(peers)
      network.start({
        message: (from, _lane, bytes) => received.push(`${from}: ${bytes.toString()}`),
        link: (peer, isUp) => void (isUp && network.send(peer, 0, Buffer.from(`hello ${peer}`))),
      })
      void index
    })
    await until("decided", () => received.length === 2 || log.length >= 2)
    return { received: received.toSorted(), log: log.join("\n") }
  }
  const secret = "a secret of this cluster"
  const both = ["1: hello 2", "2: hello 1"]

  test("connect when they share a secret", async () => {
    expect((await link({ secret }, { secret })).received).toEqual(both)
  })
  test.each([
    [{ secret }, { secret: "another" }],
    [{ secret }, {}],
    [{}, { secret }],
  ])("are rejected without the same secret, in either direction: %j %j", async (one, other) => {
    const { received, log } = await link(one, other)
    expect(received).toEqual([])
    expect(log).toMatch(/does not know this cluster's secret/)
  })
  test("connect with certificates from the same authority, with or without a secret", async () => {
    expect((await link(tls(certificates.server), tls(certificates.client))).received).toEqual(both)
    expect(
      (await link({ ...tls(certificates.server), secret }, { ...tls(certificates.client), secret })).received,
    ).toEqual(both)
  })
  test("are rejected with an untrusted certificate or none", async () => {
    for (const other of [tls(certificates.untrusted), {}])
      expect((await link(tls(certificates.server), other)).received).toEqual([])
  })
})
