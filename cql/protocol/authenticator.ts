// Client authentication. The server responds to STARTUP with the name of an authenticator. The client then sends a
// token in AUTH_RESPONSE, and may retry until one is accepted.
//
// PasswordAuthenticator uses the SASL PLAIN token (RFC 4616): `[authorization id] NUL name NUL password`. The
// authorization id is ignored.
import type { Buffer } from "../../runtime/pure.ts"
import { ERROR_CODE, RequestError } from "../errors.ts"
import type { ClientState } from "../request.ts"

export interface Authenticator {
  /** The name of Cassandra's authenticator class. Drivers use it to choose which token to send. */
  readonly className: string
  /**
   * Checks the credentials and resolves with the role, or rejects with a RequestError. `remote` is the client's
   * "address:port". Also sets `client.loginEpoch` to the version of the cluster metadata at the time of the check, so
   * that a role of the same name that is created later does not inherit this login.
   */
  logIn(name: string, password: string, remote: string, client?: Pick<ClientState, "loginEpoch">): Promise<string>
}

/** The maximum combined length of name and password, in characters. */
export const MAX_CREDENTIALS = 4096

export interface Credentials {
  readonly name: string
  readonly password: string
}

/** Decodes a SASL PLAIN token. Throws RequestError if it is malformed. */
export function decodeCredentials(token: Buffer | null): Credentials {
  if (token === null) throw badCredentialsError("Password must not be null")
  const passwordAt = token.lastIndexOf(0) + 1
  const nameAt = passwordAt < 2 ? 0 : token.lastIndexOf(0, passwordAt - 2) + 1
  if (passwordAt === 0 || passwordAt === token.length) throw badCredentialsError("Password must not be null")
  if (nameAt === 0 || nameAt === passwordAt - 1) throw badCredentialsError("Authentication ID must not be null")
  if (nameAt >= 2 && token.lastIndexOf(0, nameAt - 2) >= 0)
    throw badCredentialsError("Credential format error: username or password is empty or contains NUL(\\0) character")
  return { name: token.toString("utf8", nameAt, passwordAt - 1), password: token.toString("utf8", passwordAt) }
}

export function badCredentialsError(message: string): RequestError {
  return new RequestError(ERROR_CODE.badCredentials, message)
}
