// How clients log in: after STARTUP the server names an authenticator, the client answers with a token, once or until
// it is right.
//
//   PasswordAuthenticator    [authorisation id] 0 name 0 password    SASL's PLAIN (RFC 4616); the first part is ignored
import type { Buffer } from "../../runtime/pure.ts"
import { ERROR_CODE, RequestError } from "../errors.ts"
import type { ClientState } from "../request.ts"

export interface Authenticator {
  /** Of Cassandra's class: drivers choose by it what they answer. */
  readonly className: string
  /** Resolves with the role; rejects with a RequestError. `remote`: "address:port". Sets `loginEpoch`. */
  logIn(name: string, password: string, remote: string, client?: Pick<ClientState, "loginEpoch">): Promise<string>
}

/** Characters of name and password together. */
export const MAX_CREDENTIALS = 4096

export interface Credentials {
  readonly name: string
  readonly password: string
}

/** Throws RequestErrors. */
export function decodeCredentials(token: Buffer | null): Credentials {
  if (token === null) throw refused("Password must not be null")
  const passwordAt = token.lastIndexOf(0) + 1
  const nameAt = passwordAt < 2 ? 0 : token.lastIndexOf(0, passwordAt - 2) + 1
  if (passwordAt === 0 || passwordAt === token.length) throw refused("Password must not be null")
  if (nameAt === 0 || nameAt === passwordAt - 1) throw refused("Authentication ID must not be null")
  if (nameAt >= 2 && token.lastIndexOf(0, nameAt - 2) >= 0)
    throw refused("Credential format error: username or password is empty or contains NUL(\\0) character")
  return { name: token.toString("utf8", nameAt, passwordAt - 1), password: token.toString("utf8", passwordAt) }
}

export function refused(message: string): RequestError {
  return new RequestError(ERROR_CODE.badCredentials, message)
}
