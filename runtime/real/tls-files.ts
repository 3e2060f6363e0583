// Certificates and keys as files: PEM, or PKCS #12 as Java's key tools write it. They are read again when they have changed, so that new
// certificates need no restart; connections that are open keep theirs. Files that do not fit together change nothing, and are told once.
import { existsSync, readFileSync, statSync } from "node:fs"
import { type SecureContextOptions, createSecureContext } from "node:tls"

export interface TlsFilesOptions {
  /** This side's certificates and key, in one file. */
  readonly keystore: string
  readonly keystorePassword?: string
  /** The certificates that the other side's must lead to, in PEM; absent: those of the system. */
  readonly truststore?: string
  readonly ciphers?: string
  /** "TLSv1.2" or "TLSv1.3": the oldest that is spoken. */
  readonly minVersion?: "TLSv1.2" | "TLSv1.3"
}

const CHECK_MS = 10_000

export class TlsFiles {
  readonly #options: TlsFilesOptions
  readonly #log: (line: string) => void
  readonly #subscribers = new Set<(options: SecureContextOptions) => void>()
  readonly #timer: NodeJS.Timeout
  #stamp: string
  #current: SecureContextOptions

  /** Throws an Error that names the file when one is missing or no use. */
  constructor(options: TlsFilesOptions, log: (line: string) => void, checkMs = CHECK_MS) {
    this.#options = options
    this.#log = log
    this.#stamp = this.#newStamp()
    this.#current = load(options)
    this.#timer = setInterval(() => this.#check(), checkMs).unref()
  }

  get current(): SecureContextOptions {
    return this.#current
  }
  /** Calls `fn` with what is new. */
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
    this.#log(`Certificates of ${this.#options.keystore} are read anew`)
  }

  #newStamp(): string {
    return [this.#options.keystore, this.#options.truststore]
      .map((path) => {
        const found = path === undefined || !existsSync(path) ? undefined : statSync(path, { throwIfNoEntry: false })
        return found === undefined ? "" : `${found.mtimeMs} ${found.size} ${found.ino}`
      })
      .join()
  }
}

function load({
  keystore,
  keystorePassword,
  truststore,
  ciphers,
  minVersion = "TLSv1.2",
}: TlsFilesOptions): SecureContextOptions {
  const content = readFileSync(keystore)
  const isPem = content.includes("-----BEGIN")
  const own: SecureContextOptions = isPem ? { cert: content, key: content } : { pfx: content }
  const options = {
    ...own,
    minVersion,
    ...(keystorePassword === undefined ? {} : { passphrase: keystorePassword }),
    ...(truststore === undefined ? {} : { ca: readFileSync(truststore) }),
    ...(ciphers === undefined ? {} : { ciphers }),
  }
  try {
    createSecureContext(options)
  } catch (error) {
    throw new Error(`${keystore}: ${(error as Error).message}`, { cause: error })
  }
  return options
}
