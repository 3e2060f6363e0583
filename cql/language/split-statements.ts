// A script cut into its statements: at semicolons, but not those in texts, names, bodies of functions and comments, nor
// those between BEGIN BATCH and APPLY BATCH. What is not closed goes on to the end. Commands of cqlsh's own end with
// their line.

const PIECE =
  /'(?:[^']|'')*(?:'|$)|"(?:[^"]|"")*(?:"|$)|\$\$[\s\S]*?(?:\$\$|$)|--[^\n]*|\/\/[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|;|[^'"$\-/;]+|[\s\S]/g
const IS_COMMENT = /^(--|\/\/|\/\*)/
const OWN =
  /^(consistency|serial\s+consistency|describe|desc|tracing|paging|expand|show|source|exit|quit|help|clear|cls|unicode|capture|login)\b/i

export interface Split {
  readonly statements: readonly string[]
  /** What stands behind the last semicolon. */
  readonly rest: string
}

export function splitStatements(script: string): Split {
  const statements: string[] = []
  let text = ""
  const end = (): void => {
    if (text.trim() !== "") statements.push(text.trim())
    text = ""
  }
  for (const [piece] of script.matchAll(PIECE)) {
    if (IS_COMMENT.test(piece)) {
      // It parts words, as a blank does.
      text += piece.startsWith("/*") ? " " : ""
    } else if (piece === ";") {
      if (/^\s*begin\b/i.test(text) && !/\bapply\s+batch\s*$/i.test(text)) text += piece
      else end()
    } else {
      for (const [index, line] of piece.split("\n").entries()) {
        if (index > 0 && OWN.test(text.trim())) end()
        else if (index > 0) text += "\n"
        text += line
      }
    }
  }
  return { statements, rest: text.trim() }
}
