// Separates the literals of a statement from the rest of its text, which may have been cut at any point.

const PIECES = new RegExp(
  [
    /("(?:[^"]|"")*")/,
    /((?:--|\/\/)[^\r\n]*|\/\*.*?(?:\*\/|$))/,
    /'(?:[^']|'')*'?|\$\$.*?(?:\$\$|$)/,
    /\b[\da-f]{8}-[\da-f-]{4,27}|-?\b\d[\w.]*|\b(?:true|false|null)\b/,
  ]
    .map(({ source }) => source)
    .join("|"),
  "gis",
)

/** Replaces each literal, and removes comments. */
export function replaceLiterals(statement: string, replace: (literal: string) => string): string {
  return statement.replaceAll(
    PIECES,
    (piece, name?: string, comment?: string) => name ?? (comment === undefined ? replace(piece) : " "),
  )
}

/** Returns the statement with one `?` for each run of literals, which groups the requests of unprepared statements. */
export function shapeOf(statement: string): string {
  return replaceLiterals(statement, () => "?").replaceAll(/\?(?:\s*[,:]\s*\?)+/g, "?")
}
