// Column masks. A server gives no sign that a result is masked, so an import must establish beforehand that its role
// sees the real values.
import { tokenize } from "../../cql/language/lexer.ts"
import { TOKEN } from "../../cql/language/tokens.ts"
import { ServerError } from "../client/response.ts"
import { stringLiteral } from "./cql-text.ts"
import type { Reader } from "./session.ts"

/** Returns the MASKED WITH clauses by column name. `table` is the quoted, qualified name. */
export async function readMasks(reader: Reader, table: string): Promise<Map<string, string>> {
  const [described] = await reader.objects<{ create_statement: string }>(`DESCRIBE TABLE ${table}`)
  const statement = described?.create_statement ?? ""
  // The statement of a compact table is inside a comment.
  const text = statement.startsWith("/*") ? statement.slice(statement.indexOf("CREATE TABLE"), -2) : statement
  const { list } = tokenize(text)
  const masks = new Map<string, string>()
  let column = ""
  let start = -1
  for (const [at, token] of list.entries()) {
    // Each column definition starts a line. A mask is a call whose arguments are constants.
    if (text.slice(list[at - 1]?.end, token.start).includes("\n")) column = token.text
    if (token.kind === TOKEN.word && token.text === "masked" && list[at + 1]?.text === "with") start = token.start
    if (start >= 0 && token.kind === TOKEN.symbol && token.text === ")") {
      masks.set(column, text.slice(start, token.end))
      start = -1
    }
  }
  return masks
}

/** True if the reader's role is known to see the real values of `table`, a quoted, qualified name. */
export async function seesUnmasked(reader: Reader, table: string): Promise<boolean> {
  // A server that allows anonymous clients has no permissions, and masks nothing.
  if (reader.options.credentials === undefined) return true
  const role = stringLiteral(reader.options.credentials.username)
  try {
    const roles = await reader.objects<{ super: boolean }>(`LIST ROLES OF ${role}`)
    if (roles.some((each) => each.super)) return true
    return (await reader.objects(`LIST UNMASK ON TABLE ${table} OF ${role}`)).length > 0
  } catch (error) {
    if (!(error instanceof ServerError)) throw error
    return /not supported by AllowAllAuthorizer|logged in and not anonymous/.test(error.message)
  }
}
