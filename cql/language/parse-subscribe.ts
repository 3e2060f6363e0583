// Parses a live query, which Cassandra does not have:
//
//   SUBSCRIBE TO (SELECT ...) [WITH heartbeat = duration]
import { SyntaxError } from "../errors.ts"
import type { SelectStatement } from "./ast-dml.ts"
import { parseSelect } from "./parse-select.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"
import { withSelectOptions } from "./parse-select-options.ts"

/** Parses the rest of a statement after SUBSCRIBE. */
export function parseSubscribe(stream: TokenStream): SelectStatement {
  if (!stream.takeWord("to") || !stream.takeSymbol("(") || !stream.takeWord("select"))
    throw new SyntaxError("SUBSCRIBE takes a query in parentheses: SUBSCRIBE TO (SELECT * FROM name)")
  const select = withSelectOptions(parseSelect(stream, true), stream)
  if (select.isChecked === true)
    throw new SyntaxError("WITH CHECK is not supported in SUBSCRIBE: subscribe to the query without it")
  stream.expectSymbol(")")
  if (!stream.takeWord("with")) return { ...select, subscription: { heartbeat: null } }
  if (!stream.takeWord("heartbeat") || !stream.takeSymbol("=") || stream.kind() !== TOKEN.duration)
    throw new SyntaxError("The only option of SUBSCRIBE is an unquoted duration: WITH heartbeat = 5s")
  return { ...select, subscription: { heartbeat: stream.next() } }
}
