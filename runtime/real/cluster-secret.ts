// Mutual challenge-response authentication between nodes that share a cluster secret. The secret is never sent, and the
// nonces prevent a proof from being replayed:
//
//   dialling side                                 accepting side
//   GET, x-belvedere-nonce: A                ->
//                                            <-   101, x-belvedere-nonce: B, x-belvedere-proof: H("accepts", A, B)
//   H("dials", A, B), before the handshake   ->
//
// H is HMAC-SHA256 keyed with the secret. This does not stop an attacker on the path from reading or changing later
// traffic; that requires TLS.
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto"
import type { TlsFiles } from "./tls-files.ts"

export const NONCE_HEADER = "x-belvedere-nonce"
export const PROOF_HEADER = "x-belvedere-proof"

/** The authentication and encryption settings for internode connections. */
export interface LinkSecurity {
  /** The cluster secret. Without it or mutual TLS, any process that knows the cluster name can connect as a node. */
  readonly secret: string | null
  /** The TLS certificates. If this is null, traffic can be read and changed in transit. */
  readonly tls: TlsFiles | null
  /** Whether the accepting node's certificate must contain the address that was dialled. */
  readonly verifiesEndpoint: boolean
  /** Whether the dialling node must also present a certificate (mutual TLS). */
  readonly needsCertificates: boolean
}
export const OPEN_LINKS: LinkSecurity = { secret: null, tls: null, verifiesEndpoint: false, needsCertificates: false }

export type SecretSide = "dials" | "accepts"

export function newNonce(): string {
  return randomBytes(16).toString("hex")
}

/** Computes one side's proof. */
export function proofOf(secret: string, side: SecretSide, diallerNonce: string, acceptorNonce: string): string {
  return createHmac("sha256", secret).update(`${side} ${diallerNonce} ${acceptorNonce}`).digest("hex")
}

export function isValidProof(
  given: unknown,
  secret: string,
  side: SecretSide,
  diallerNonce: string,
  acceptorNonce: string,
): boolean {
  if (typeof given !== "string") return false
  const wanted = Buffer.from(proofOf(secret, side, diallerNonce, acceptorNonce))
  const got = Buffer.from(given)
  return got.length === wanted.length && timingSafeEqual(got, wanted)
}
