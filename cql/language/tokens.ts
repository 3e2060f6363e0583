// The tokens of a statement, as the lexer leaves them.

export const TOKEN = {
  end: 0,
  word: 1,
  quoted: 2,
  string: 3,
  integer: 4,
  float: 5,
  hex: 6,
  uuid: 7,
  duration: 8,
  boolean: 9,
  symbol: 10,
} as const
export type TokenKind = (typeof TOKEN)[keyof typeof TOKEN]

export interface Token {
  readonly kind: TokenKind
  /**
   * Words in lower case, quoted names and strings unescaped, symbols as themselves, literals as written; "" at the end.
   */
  readonly text: string
  /** It is written as `source[start, end)`. */
  readonly start: number
  readonly end: number
}

export interface Tokens {
  readonly source: string
  /** The last is of the kind `end`. */
  readonly list: readonly Token[]
}

/** Behind the last token there is the end, however far. */
export function tokenAt({ list }: Tokens, index: number): Token {
  return list[Math.min(index, list.length - 1)] as Token
}
