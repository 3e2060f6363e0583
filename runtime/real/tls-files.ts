// Loads TLS certificates and keys from PEM files, or from PKCS #12 files as Java's keytool writes them. The files are
// reloaded when they change, so new certificates need no restart; open connections keep the old ones. If the new files
// are invalid or do not match, the error is logged once and the old certificates stay in use.
import { existsSync, readFileSync, statSync } from "node:fs"
import { type SecureContextOptions, createSecureContext } from "node:tls"
import { canShakeHands } from "./handshake-check.ts"
import { readTruststore } from "./truststore.ts"

export interface TlsFilesOptions {
  /** The path of the file that holds this side's certificates and private key. */
  readonly keystore: string
  /** The path of a PEM file with the private key, if `keystore` holds only certificates. */
  readonly keyfile?: string
  readonly keystorePassword?: string
  /** The path of the file with the trusted certificates. If it is absent, the default authorities are trusted. */
  readonly truststore?: string
  readonly truststorePassword?: string
  /** A cipher list in OpenSSL's notation (cipher-suites.ts). */
  readonly ciphers?: string
  /** The oldest TLS version to accept. */
  readonly minVersion?: "TLSv1.2" | "TLSv1.3"
  readonly maxVersion?: "TLSv1.2" | "TLSv1.3"
}

const CHECK_MS = 10_000

export class TlsFiles {
  readonly #options: TlsFilesOptions
  readonly #log: (line: string) => void
  readonly #subscribers = new Set<(options: SecureContextOptions) => void>()
  readonly #timer: NodeJS.Timeout
  /** The files' modification times, sizes and inode numbers at the last check, for detecting changes. */
  #stamp: string
  #current: SecureContextOptions

  /** Throws an Error that names the file if one is missing or invalid. */
  constructor(options: TlsFilesOptions, log: (line: string) => void, checkMs = CHECK_MS) {
    this.#options = options
    this.#log = log
    this.#stamp = this.#newStamp()
    this.#current = load(options)
    void this.#checkCiphers()
    this.#timer = setInterval(() => this.#check(), checkMs).unref()
  }

  get current(): SecureContextOptions {
    return this.#current
  }
  /** Registers `fn` to be called with the new options after each reload. */
  onChange(fn: (options: SecureContextOptions) => void): void {
    this.#subscribers.add(fn)
  }
  stop(): void {
    clearInterval(this.#timer)
  }

  #check(): void {
    const stamp = this.#newStamp()
    if (stamp === this.#stamp) return
    this.#stamp = stamp
    try {
      this.#current = load(this.#options)
    } catch (error) {
      this.#log(`The new certificates are not used: ${(error as Error).message}`)
      return
    }
    for (const subscriber of this.#subscribers) subscriber(this.#current)
    this.#log(`Certificates of ${this.#options.keystore} were reloaded`)
    void this.#checkCiphers()
  }

  async #checkCiphers(): Promise<void> {
    const { ciphers, keystore } = this.#options
    if (ciphers === undefined || (await canShakeHands(this.#current).catch(() => false))) return
    this.#log(`Every TLS handshake will fail: none of the cipher_suites can be used with the key in ${keystore}`)
  }

  #newStamp(): string {
    return [this.#options.keystore, this.#options.keyfile, this.#options.truststore]
      .map((path) => {
        const found = path === undefined || !existsSync(path) ? undefined : statSync(path, { throwIfNoEntry: false })
        return found === undefined ? "" : `${found.mtimeMs} ${found.size} ${found.ino}`
      })
      .join()
  }
}

function load({
  keystore,
  keyfile,
  keystorePassword,
  truststore,
  truststorePassword,
  ciphers,
  minVersion = "TLSv1.2",
  maxVersion = "TLSv1.3",
}: TlsFilesOptions): SecureContextOptions {
  const content = readFileSync(keystore)
  const isPem = content.includes("-----BEGIN")
  const key = keyfile === undefined ? content : readFileSync(keyfile)
  const own: SecureContextOptions = isPem ? { cert: content, key } : { pfx: content }
  const options = {
    ...own,
    minVersion,
    maxVersion,
    ...(keystorePassword === undefined ? {} : { passphrase: keystorePassword }),
    ...(truststore === undefined ? {} : { ca: readTruststore(truststore, truststorePassword) }),
    // Without `dhparam`, a server never selects a DHE suite.
    ...(ciphers === undefined ? {} : { ciphers, dhparam: "auto" }),
  }
  try {
    createSecureContext(options)
  } catch (error) {
    throw new Error(`${keystore}: ${(error as Error).message}`, { cause: error })
  }
  return options
}
