// The text of a request as traces and in-memory logs keep it: without passwords, bounded, and a copy.
import { withoutPasswords } from "../../cql/language/redaction.ts"
import { truncated } from "../../runtime/bounded-text.ts"

export interface LoggedText {
  readonly text: string
  /** The request's error must not be kept either, because errors quote statements. */
  readonly isRedacted: boolean
}

/** `statements`: one, or those of a batch. */
export function loggedText(statements: readonly string[], maxBytes: number): LoggedText {
  // Redaction comes first: it needs the whole statement to tell whether it parses.
  const shown = statements.map((statement) => withoutPasswords(statement))
  const isRedacted = shown.some((text, index) => text !== statements[index])
  return { text: truncated(shown.join("; "), maxBytes), isRedacted }
}
