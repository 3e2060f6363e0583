// Translates the standard names of cipher suites, which Java and cassandra.yaml use, into OpenSSL's. The two agree only
// for TLS 1.3. Node.js takes every name that starts with TLS_ for a suite of that version, and ignores unknown ones.

export interface CipherSuites {
  /** The `ciphers` option for Node.js. It is empty if no suite is supported. */
  readonly ciphers: string
  readonly unsupported: readonly string[]
  /** Whether the standard names leave a TLS version without a suite, which in Java disables that version. */
  readonly excludesTls12: boolean
  readonly excludesTls13: boolean
}

const STANDARD_NAME = /^(TLS|SSL)_/i
/** Java lists this signal among its suites. OpenSSL sends it by itself. */
const RENEGOTIATION_SIGNAL = "TLS_EMPTY_RENEGOTIATION_INFO_SCSV"

/** Translates a list of suites. OpenSSL's own names and expressions, such as `HIGH:!aNULL`, are kept. */
export function cipherSuites(names: readonly string[]): CipherSuites {
  const wanted = names.flatMap((name) => name.split(":")).filter((name) => name !== RENEGOTIATION_SIGNAL)
  const available = new Set(wanted.length === 0 ? [] : process.getBuiltinModule("node:tls").getCiphers())
  const ciphers: string[] = []
  const unsupported: string[] = []
  for (const name of wanted) {
    const translated = STANDARD_NAME.test(name) ? openSslName(name.toUpperCase()) : null
    if (translated === null || available.has(translated.toLowerCase())) ciphers.push(translated ?? name)
    else unsupported.push(name)
  }
  const isStandard = ciphers.length > 0 && wanted.every((name) => STANDARD_NAME.test(name))
  return {
    ciphers: ciphers.join(":"),
    unsupported,
    excludesTls12: isStandard && ciphers.every((name) => name.startsWith("TLS_")),
    excludesTls13: isStandard && !ciphers.some((name) => name.startsWith("TLS_")),
  }
}

/** OpenSSL omits what was once the only choice: the RSA key exchange, CBC mode, and the hash of ChaCha20 and CCM. */
function openSslName(standard: string): string {
  if (!standard.includes("_WITH_")) return standard
  return standard
    .replace(/^(TLS|SSL)_(RSA_WITH_)?/, "")
    .replace(/_WITH|_CBC/g, "")
    .replace(/(AES|ARIA|CAMELLIA|CCM)_(\d+)/g, "$1$2")
    .replace("POLY1305_SHA256", "POLY1305")
    .replaceAll("_", "-")
}
