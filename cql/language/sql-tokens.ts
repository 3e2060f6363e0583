// The tokens that the SQL grammar adds to CQL's: PostgreSQL's names, strings, numbers and symbols.
import { Buffer } from "../../runtime/pure.ts"
import { RESERVED_WORDS } from "./reserved-words.ts"
import { TOKEN, type Token, type TokenKind } from "./tokens.ts"

/** The parser puts `<<`, `>>`, `?|` and `?&` together, because their parts also occur in types and as bind markers. */
const SYMBOL = /\|\||<>|!?~~?\*?|\^@|@>|<@|&&|[-#]>>?|#-|[\^&|#@]/y
/** A name that has a character which CQL's names lack. `$$` begins a string. */
const NAME = /(?:_|(?:[A-Za-z]\w*)?[^\0-\x7f\s]|[A-Za-z]\w*\$(?!\$))(?:\w|\$(?!\$)|[^\0-\x7f\s])*/y
const FRACTION = /(?<![\w."')\]])\.\d+(?:e[+-]?\d{1,3})?/iy
const ESCAPED_STRING = /e'((?:[^'\\]+(?![^'\\])|''|\\.)*)'/isy
const TAGGED_STRING = /(\$[A-Za-z_]\w*\$)(.*?)\1/sy
const ESCAPE =
  /''|((?:\\(?:x[\da-fA-F]{1,2}|[0-7]{1,3}))+)|\\(u[\da-fA-F]{4}|U00(?:0[\da-fA-F]|10)[\da-fA-F]{4})|\\(.)/gs
const CONTROLS: Readonly<Record<string, string>> = { b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" }

const FORMS: readonly (readonly [RegExp, TokenKind, (match: RegExpExecArray) => string])[] = [
  [SYMBOL, TOKEN.symbol, ([text]) => text],
  [NAME, TOKEN.word, ([text]) => text.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase())],
  [FRACTION, TOKEN.float, ([text]) => `0${text}`],
  [ESCAPED_STRING, TOKEN.string, ([, text = ""]) => text.replaceAll(ESCAPE, unescaped)],
  [TAGGED_STRING, TOKEN.string, ([, , text = ""]) => text],
]

/** Returns null if CQL's rules apply at this offset. */
export function sqlTokenAt(source: string, start: number): Token | null {
  for (const [pattern, kind, textOf] of FORMS) {
    pattern.lastIndex = start
    const match = pattern.exec(source)
    if (match !== null) return { kind, text: textOf(match), start, end: start + match[0].length }
  }
  return null
}

/**
 * Turns keywords and literals into names where SQL allows only a name. Any word is one after a dot. A word that reads as a
 * duration, such as `PT`, is one throughout the statement if it follows AS or stands beside a dot.
 */
export function withNamesRecognized(tokens: readonly Token[]): Token[] {
  const isDot = (at: number): boolean => tokens[at]?.kind === TOKEN.symbol && tokens[at].text === "."
  const isAs = (at: number): boolean => tokens[at]?.kind === TOKEN.word && tokens[at].text === "as"
  const isDurationWord = ({ kind, text }: Token): boolean => kind === TOKEN.duration && /^P\w+$/.test(text)
  const names = new Set(
    tokens
      .filter((token, at) => isDurationWord(token) && (isDot(at - 1) || isDot(at + 1) || isAs(at - 1)))
      .map(({ text }) => text),
  )
  return tokens.map((token, at) => {
    const isKeyword = token.kind === TOKEN.boolean || (token.kind === TOKEN.word && RESERVED_WORDS.has(token.text))
    const isName = isKeyword ? isDot(at - 1) : token.kind === TOKEN.duration && names.has(token.text)
    return isName ? { ...token, kind: TOKEN.quoted, text: token.text.toLowerCase() } : token
  })
}

function unescaped(_: string, bytes?: string, codePoint?: string, character = "'"): string {
  if (codePoint !== undefined) return String.fromCodePoint(Number.parseInt(codePoint.slice(1), 16))
  if (bytes === undefined) return CONTROLS[character] ?? character
  const codes = bytes.split("\\").slice(1)
  return Buffer.from(codes.map((code) => Number(code.startsWith("x") ? `0${code}` : `0o${code}`))).toString()
}
