// Statement texts as logs and traces may keep them.
//
// In a statement that parses, only the secrets are replaced, so the word PASSWORD cannot hide what a statement does
// from the audit log. In any other text the quoting cannot be trusted, and nothing was run: everything is replaced
// from the first place where a password could begin.
import type { Statement } from "./ast.ts"
import { parseStatement } from "./parse.ts"

/** Stands where a password was. */
export const REDACTED = "*******"

const PIECES =
  /(?<comment>(?:--|\/\/)[^\r\n]*|\/\*[\s\S]*?(?:\*\/|$))|(?<literal>'[^']*'?|\$\$[\s\S]*?(?:\$\$|$))|"[^"]*"?|\w+/g

/** The start of a role statement in which one keyword may be misspelled. */
const ROLE_HEAD = [
  String.raw`\b(?:create|alter)\s+(?:role|user)\b(?:\s+if(?:\s+not)?\s+exists\b)?(?:\s+\w+)?(?:\s+with\b)?`,
  String.raw`\b(?:role|user)\s+(?:\w+|'\w+'|"\w+")\s+with\b`,
].join("|")
/** Not CQL, but sent by mistake: cqlsh's `LOGIN name password`, and SQL's `IDENTIFIED BY password`. */
const FOREIGN_HEAD = String.raw`^\s*login\s+\S+(?=\s+\S)|\bidentified\s+by\b`
/** Ends where a password could begin. */
const BEFORE_PASSWORD = new RegExp(
  String.raw`password|(?:${ROLE_HEAD})(?:\s+(?:hashed\s+)?password)?|${FOREIGN_HEAD}`,
  "i",
)

/** The text with asterisks for everything that may be a password. It need not be a valid statement. */
export function withoutPasswords(text: string): string {
  const found = BEFORE_PASSWORD.exec(text)
  if (found === null) return text
  const kind = kindOf(text)
  if (kind === null) return `${text.slice(0, found.index + found[0].length)} ${REDACTED}`
  return withoutSecrets(text, kind === "createRole" || kind === "alterRole")
}

/** Comments become a space; literals are cut at `most` characters. */
export function abridged(text: string, most: number): string {
  return text.replace(PIECES, (piece, comment?: string) => {
    if (comment !== undefined) return " "
    return piece.length > most ? `${piece.slice(0, most)}...${piece.slice(-2)}` : piece
  })
}

/** Null: the text does not parse. */
function kindOf(text: string): Statement["kind"] | null {
  try {
    return parseStatement(text).kind
  } catch {
    return null
  }
}

/** Replaces the literals after PASSWORD and after a role's OPTIONS, and suspect comments. REQUIRES: the text parses. */
function withoutSecrets(text: string, isRoleStatement: boolean): string {
  let state: "plain" | "due" | "hidden" = "plain"
  let isInOptions = false
  return text.replace(PIECES, (piece, comment: string | undefined, literal: string | undefined, at: number) => {
    // An unescaped quote can turn the rest of a password into a comment: 'abc'--def'.
    if (comment !== undefined) return isRoleStatement || BEFORE_PASSWORD.test(comment) ? `/* ${REDACTED} */` : piece
    if (literal === undefined) {
      const word = piece.toLowerCase()
      // Numbers and booleans may stand between the literals of the map, which ends before the next AND.
      if (isRoleStatement && (word === "options" || word === "and")) isInOptions = word === "options"
      state = word === "password" || isInOptions ? "due" : "plain"
      return piece
    }
    if (state === "plain") return piece
    // A doubled quote makes two pieces of one literal.
    if (state === "hidden" && text[at - 1] === "'") return ""
    state = "hidden"
    // Directly after a slash the asterisks would open a comment.
    return text[at - 1] === "/" ? ` ${REDACTED}` : REDACTED
  })
}
