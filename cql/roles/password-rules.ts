// Which new passwords are accepted. Logins are not checked against these rules, so older passwords keep working.
import { Buffer } from "../../runtime/pure.ts"

/** bcrypt ignores the rest. */
const MAX_PASSWORD_BYTES = 72

/** Why other passwords would match this one's hash; null: it is acceptable. Never quotes the password. */
export function passwordRefusal(password: string): string | null {
  if (Buffer.byteLength(password) > MAX_PASSWORD_BYTES) {
    return `Password must not be longer than ${MAX_PASSWORD_BYTES} bytes in UTF-8: bcrypt would ignore the rest`
  }
  // bcrypt repeats its key with NUL as the separator, so 'a\0a' has the hash of 'a'. SASL PLAIN cannot carry it either.
  if (password.includes("\0")) return "Password must not contain NUL characters"
  // Every byte that is not valid UTF-8 decodes to this character, at login as well.
  if (password.includes("\uFFFD")) return "Password must not contain U+FFFD: it was probably not encoded as UTF-8"
  return null
}
