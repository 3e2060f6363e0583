// Reads a PEM or PKCS #12 truststore with Java's meaning: every certificate in it is a trust anchor. OpenSSL would follow
// a chain up to a self-signed root, and so reject everything that an intermediate authority has signed.
//
// TLS servers of Node.js ignore `allowPartialTrustChain`, so each certificate gets OpenSSL's explicit trust settings.
import crypto, { X509Certificate } from "node:crypto"
import { readFileSync } from "node:fs"

/** The function that @types/node does not declare. */
interface Pkcs12Reader {
  parsePKCS12(
    bundle: Buffer,
    options: { passphrase: string | undefined },
  ): { certificate: X509Certificate | null; additionalCertificates: X509Certificate[] }
}

const CERTIFICATE = /-----BEGIN (TRUSTED )?CERTIFICATE-----[^-]*-----END (TRUSTED )?CERTIFICATE-----/g
/** The DER of OpenSSL's X509_CERT_AUX that trusts a certificate for serverAuth and clientAuth. */
const TRUSTED_FOR_TLS = Buffer.from("3016301406082b0601050507030106082b06010505070302", "hex")

/** Returns the value of the TLS option `ca`. Throws an Error that names the file and the cause. */
export function readTruststore(path: string, password?: string): string[] {
  const content = readFileSync(path)
  const anchors = content.includes("-----BEGIN") ? pemAnchors(path, content) : pkcs12Anchors(path, content, password)
  if (anchors.length === 0) throw new Error(`${path}: the truststore has no certificate`)
  return anchors
}

function pkcs12Anchors(path: string, content: Buffer, passphrase: string | undefined): string[] {
  try {
    const { certificate, additionalCertificates } = (crypto as unknown as Pkcs12Reader).parsePKCS12(content, {
      passphrase,
    })
    const trusted =
      certificate === null
        ? additionalCertificates
        : [certificate, ...withoutChain(additionalCertificates, certificate)]
    return trusted.map(({ raw }) => asAnchor(raw))
  } catch (cause) {
    throw new Error(
      `${path}: the truststore is not PEM, and cannot be read as PKCS #12 (${(cause as Error).message}). ` +
        "Check truststore_password, or export the certificates with keytool -list -rfc",
      { cause },
    )
  }
}

/** Java trusts a private key's certificate, but not its chain. An issuer that is also an entry of its own is listed twice. */
function withoutChain(others: readonly X509Certificate[], certificate: X509Certificate): readonly X509Certificate[] {
  if (certificate.verify(certificate.publicKey)) return others
  const at = others.findIndex(({ publicKey }) => certificate.verify(publicKey))
  const issuer = others[at]
  return issuer === undefined ? others : withoutChain(others.toSpliced(at, 1), issuer)
}

function pemAnchors(path: string, content: Buffer): string[] {
  const blocks = [...content.toString("latin1").matchAll(CERTIFICATE)]
  return blocks.map(([block, hasTrustSettings], index) => {
    try {
      const { raw } = new X509Certificate(block)
      return hasTrustSettings === undefined ? asAnchor(raw) : block
    } catch (cause) {
      throw new Error(`${path}: certificate ${index + 1} of the truststore: ${(cause as Error).message}`, { cause })
    }
  })
}

function asAnchor(der: Buffer): string {
  const lines = Buffer.concat([der, TRUSTED_FOR_TLS])
    .toString("base64")
    .replaceAll(/.{1,64}/g, "$&\n")
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`
}
