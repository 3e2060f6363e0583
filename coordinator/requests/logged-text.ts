// Prepares a request's text for traces and in-memory logs: it is copied, truncated, and stripped of passwords.
import { withoutPasswords } from "../../cql/language/redaction.ts"
import { truncated } from "../../runtime/bounded-text.ts"

export interface LoggedText {
  readonly text: string
  /**
   * Whether the text was redacted. The request's error must then not be logged either, because errors quote statements.
   */
  readonly isRedacted: boolean
}

/** `statements` holds a single statement, or all statements of a batch. */
export function loggedText(statements: readonly string[], maxBytes: number): LoggedText {
  // Redact before truncating, because redaction needs to parse the whole statement.
  const redacted = statements.map((statement) => withoutPasswords(statement))
  const isRedacted = redacted.some((text, index) => text !== statements[index])
  return { text: truncated(redacted.join("; "), maxBytes), isRedacted }
}
