// The token types that the CQL lexer (lexer.ts) produces.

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
   * Words are in lower case, and quoted names and strings are unescaped. Symbols and other literals are as written. The
   * `end` token has "".
   */
  readonly text: string
  /** The token occupies `source[start, end)`. */
  readonly start: number
  readonly end: number
}

export interface Tokens {
  readonly source: string
  /** The last token is always of kind `end`. */
  readonly list: readonly Token[]
}

/** Returns the token at `index`, or the `end` token if the index is past the end. */
export function tokenAt({ list }: Tokens, index: number): Token {
  return list[Math.min(index, list.length - 1)] as Token
}
