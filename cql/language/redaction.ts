// Statement texts as logs and traces may keep them. Works on texts that do not parse, too.

const PIECES = /(?<comment>(?:--|\/\/)[^\r\n]*|\/\*[\s\S]*?(?:\*\/|$))|(?<literal>'[^']*'?|\$\$[\s\S]*?(?:\$\$|$))|"[^"]*"?|\w+/g

/** The literal behind each word PASSWORD becomes asterisks. Everything else stays, so that the word cannot be used to hide a statement. */
export function withoutPasswords(text: string): string {
  if (!/password/i.test(text)) return text
  let state: "plain" | "due" | "hidden" = "plain"
  return text.replace(PIECES, (piece, comment?: string, literal?: string) => {
    if (comment !== undefined) return piece
    if (literal === undefined) state = piece.toLowerCase() === "password" ? "due" : "plain"
    if (literal === undefined || state === "plain") return piece
    // A doubled quote makes two pieces of one literal.
    const shown = state === "due" ? "*******" : ""
    state = "hidden"
    return shown
  })
}

/** Comments become a space; literals are cut at `most` characters. */
export function abridged(text: string, most: number): string {
  return text.replace(PIECES, (piece, comment?: string) => {
    if (comment !== undefined) return " "
    return piece.length > most ? `${piece.slice(0, most)}...${piece.slice(-2)}` : piece
  })
}
