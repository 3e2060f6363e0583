// Splits a cqlsh script into statements at semicolons. Semicolons do not count inside strings, quoted names, function
// bodies and comments, or between BEGIN BATCH and APPLY BATCH. An unterminated string or comment extends to the end of
// the script. cqlsh's own commands also end at the end of their line.

const PIECE =
  /'(?:[^']|'')*(?:'|$)|"(?:[^"]|"")*(?:"|$)|\$\$[\s\S]*?(?:\$\$|$)|--[^\n]*|\/\/[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|;|[^'"$\-/;]+|[\s\S]/g
const IS_COMMENT = /^(--|\/\/|\/\*)/
const SHELL_COMMAND =
  /^(consistency|serial\s+consistency|describe|desc|tracing|paging|expand|show|source|exit|quit|help|clear|cls|unicode|capture|login)\b/i

export interface Split {
  readonly statements: readonly string[]
  /** The incomplete text after the last complete statement. */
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
      // A block comment separates words, so it becomes a space.
      text += piece.startsWith("/*") ? " " : ""
    } else if (piece === ";") {
      if (/^\s*begin\b/i.test(text) && !/\bapply\s+batch\s*$/i.test(text)) text += piece
      else end()
    } else {
      for (const [index, line] of piece.split("\n").entries()) {
        if (index > 0 && SHELL_COMMAND.test(text.trim())) end()
        else if (index > 0) text += "\n"
        text += line
      }
    }
  }
  return { statements, rest: text.trim() }
}
