// Splits a scenario file into one line per step: removes comments, and joins continuation lines with a space.

export interface LogicalLine {
  /** The number of the step's first line in the file, starting at 1. */
  readonly line: number
  readonly text: string
}

/** CQL strings, quoted names, function bodies and block comments. Each may continue on the next line. */
const QUOTES: Readonly<Record<string, string>> = { "'": "'", '"': '"', $$: "$$", "/*": "*/" }
const OPENING = /['"]|\$\$|\/\*/
/** `#` is text inside a word, and as the value of a fault's option. */
const HASH_COMMENT = /(?<=^|[\s;)])(?<!--(?:statement|path)\s+)#/
/** CQL's line comments, which would swallow the lines that are joined to them. `--once` is an option instead. */
const CQL_COMMENT = /(?<=^|\s)(?:--|\/\/)(?=\s|$)|(?<=[,(]\s*)(?:--|\/\/)/
const MARK = new RegExp([OPENING, HASH_COMMENT, CQL_COMMENT].map(({ source }) => source).join("|"), "g")

export function logicalLines(source: string): LogicalLine[] {
  const lines: { line: number; text: string }[] = []
  let closing: string | null = null
  for (const [index, raw] of source.split(source.includes("\n") ? "\n" : "\r").entries()) {
    const physical = raw.replace(/^\uFEFF/, "")
    if (/^\s*(#|$)|^(--|\/\/)/.test(physical)) continue
    const continued = /^(\s|[)\]}]|=>)/.test(physical) ? lines.at(-1) : undefined
    const stripped = withoutComment(physical.trim(), continued === undefined ? null : closing)
    closing = stripped.closing
    if (stripped.text === "") continue
    if (continued === undefined) lines.push({ line: index + 1, text: stripped.text })
    else continued.text += ` ${stripped.text}`
  }
  return lines
}

/** `closing` is the mark that ends the quotation in which the line starts or, in the result, in which it ends. */
function withoutComment(text: string, closing: string | null): { text: string; closing: string | null } {
  for (let at = 0; ;) {
    if (closing !== null) {
      const end = text.indexOf(closing, at)
      if (end === -1) return { text, closing }
      at = end + closing.length
    }
    MARK.lastIndex = at
    const mark = MARK.exec(text)
    if (mark === null) return { text, closing: null }
    closing = QUOTES[mark[0]] ?? null
    at = MARK.lastIndex
    if (closing !== null) continue
    // A CQL comment belongs to the statement, so it ends where the expected result begins.
    const arrow = mark[0] === "#" ? -1 : text.indexOf("=>", at)
    if (arrow === -1) return { text: text.slice(0, mark.index).trimEnd(), closing }
    text = text.slice(0, mark.index) + text.slice(arrow)
    at = mark.index
  }
}
