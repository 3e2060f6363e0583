// The rules for new passwords. Logins are not checked against these rules, so existing passwords keep working.
import { Buffer } from "../../runtime/pure.ts"

/** bcrypt ignores all bytes after this many. */
export const MAX_PASSWORD_BYTES = 72

/**
 * Returns the reason for rejecting a password, or null if it is acceptable. A password is rejected if other passwords
 * would match its hash. The message never contains the password.
 */
export function passwordRejection(password: string): string | null {
  if (Buffer.byteLength(password) > MAX_PASSWORD_BYTES) {
    return `Password must not be longer than ${MAX_PASSWORD_BYTES} bytes in UTF-8: bcrypt would ignore the rest`
  }
  // bcrypt repeats its key with NUL as the separator, so 'a\0a' has the hash of 'a'. SASL PLAIN cannot carry it either.
  if (password.includes("\0")) return "Password must not contain NUL characters"
  // Every byte that is not valid UTF-8 decodes to this character, at login as well.
  if (password.includes("\uFFFD")) return "Password must not contain U+FFFD: it was probably not encoded as UTF-8"
  return null
}
