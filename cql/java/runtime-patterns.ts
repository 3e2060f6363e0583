// Part of the runtime library for Java UDFs, as JavaScript source for the sandbox: regular expressions. runtime.ts
// joins all parts into one scope, and translated code calls the helpers on `J`.
//
// A Java pattern is translated token by token into a JavaScript one. Constructs without an equivalent (possessive
// quantifiers, nested character classes, flags other than a leading i, s or u) throw PatternSyntaxException when the
// pattern is used, so that they cannot silently match differently.
export const PATTERNS_RUNTIME = String.raw`
const BLANKS = " \\t\\n\\x0B\\f\\r"
const LINE_ENDS = "\\n\\r\\x85\\u2028\\u2029"
const TEXT_END = "(?=(?:\\r\\n|[" + LINE_ENDS + "])?$)"
const NAMED_SETS = new Map(Object.entries({
  Alpha: "a-zA-Z", Digit: "0-9", Alnum: "a-zA-Z0-9", Upper: "A-Z", Lower: "a-z", Punct: "!-\\/:-@\\[-\\x60{-~", Space: BLANKS, Blank: " \\t", XDigit: "0-9a-fA-F", ASCII: "\\x00-\\x7f",
}))
const OUTSIDE_SETS = new Map([
  ["\\A", "^"], ["\\z", "$"], ["\\Z", TEXT_END], ["$", TEXT_END], [".", "[^" + LINE_ENDS + "]"], ["\\S", "[^" + BLANKS + "]"], ["]", "\\]"], ["}", "\\}"],
])
const ESCAPE = /\\Q[^]*?(?:\\E|$)|\\[pP]\{\w+\}|\\k<\w+>|\\x\w\w|\\u\w{4}|\\c?[^]/u.source
const PIECES = new RegExp(ESCAPE + "|" + /\[\^?\]?(?:\\[^]|[^\]\\])*\]|\(\?(?:<\w+>|[^])|(?:[*+?]|\{\d+,?\d*\})\+?|[^]/u.source, "gu")
const SET_PIECES = new RegExp(ESCAPE + "|&&|[^]", "gu")
const LETTERS = Array.from("abcdefghijklmnopqrstuvwxyz", (letter) => letter + letter.toUpperCase())

const plainly = (character) => "\\u{" + character.codePointAt(0).toString(16) + "}"
const quotedIn = (piece) => Array.from(piece.slice(2).replace(/\\E$/, ""), plainly)
const namedSet = (piece) => piece === "\\s" ? BLANKS : piece.startsWith("\\p{") ? NAMED_SETS.get(piece.slice(3, -1)) : undefined
/** Java's (?i) folds only ASCII letters, while JavaScript's i flag folds all, so list both cases explicitly. */
const inBothCases = (members) => { const set = new RegExp("[" + members + "]", "u"); return LETTERS.filter((pair) => set.test(pair)).join("") + members }
const unavailable = (piece) => { throw new SyntaxError(piece + " is not available in patterns") }

const membersOf = (written) => (written.match(SET_PIECES) ?? []).map((piece, at, all) => {
  if (/^(?:\[|&&|\\[RXhHvV])$/.test(piece)) unavailable(piece)
  if (piece.startsWith("\\Q")) return quotedIn(piece).join("")
  if (/^\\[^a-zA-Z0-9]/.test(piece)) return plainly(piece.slice(1))
  const isPlainMinus = piece === "-" && (at === 0 || /^\\[dDsSwWpP]/.test(all[at - 1]))
  return isPlainMinus || piece === "]" ? plainly(piece) : namedSet(piece) ?? piece
}).join("")

const translatedPiece = (piece, modes) => {
  const isCaseless = modes.includes("i") && !modes.includes("u")
  const set = (members, not = "") => "[" + not + (isCaseless ? inBothCases(members) : members) + "]"
  if (/^(?:[*+?{].*\+|\(\?[>a-zA-Z-]|\\G)$/.test(piece)) unavailable(piece)
  if (piece === "." && modes.includes("s")) return "[^]"
  if (OUTSIDE_SETS.has(piece)) return OUTSIDE_SETS.get(piece)
  if (piece.startsWith("\\Q")) return quotedIn(piece).map((member) => set(member)).join("")
  if (piece.startsWith("[^")) return set(membersOf(piece.slice(2, -1)), "^")
  if (piece[0] === "[" && piece.length > 1) return set(membersOf(piece.slice(1, -1)))
  if (/^\\[k1-9]/.test(piece)) return isCaseless ? unavailable(piece + " with (?i)") : piece
  return /^\\[^bB]/.test(piece) || (isCaseless && /^[a-zA-Z]$/.test(piece)) ? set(membersOf(piece)) : piece
}

/** A cache, since translating is slower than matching and every row uses the same pattern. A body cannot observe it. */
const translations = new Map(), MAX_TRANSLATIONS = 64, MAX_KEPT_LENGTH = 1000
const compiled = (pattern, flags, isWhole = false) => {
  const [front, modes = ""] = /^(?:\(\?([isu]+)\))?/.exec(J.some(pattern, null))
  try {
    const text = translations.get(pattern) ?? pattern.slice(front.length).replace(PIECES, (piece) => translatedPiece(piece, modes))
    if (translations.size === MAX_TRANSLATIONS) translations.clear()
    if (pattern.length <= MAX_KEPT_LENGTH) translations.set(pattern, text)
    return new RegExp(isWhole ? "^(?:" + text + ")$" : text, flags + (modes.includes("i") && modes.includes("u") ? "iu" : "u"))
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
    return fail("java.util.regex.PatternSyntaxException", error.message + "\n" + pattern)
  }
}

J.matches = (text, pattern) => compiled(pattern, "", true).test(text)

/** Expands a Java replacement string. found holds the arguments of a String.prototype.replace callback. */
const replacementOf = (replacement, found) => replacement.replace(/\\([^])|\$(\d+)|\$\{(\w+)\}|\$([^]?)/g, (_, literal, digits, name, other) => {
  if (literal !== undefined) return literal
  if (other !== undefined) illegal("Illegal group reference" + (other === "" ? ": group index is missing" : ""))
  const count = found.findIndex((one) => typeof one === "number"), byName = found[count + 2] ?? {}
  if (name !== undefined) return Object.hasOwn(byName, name) ? byName[name] ?? "" : illegal("No group with name {" + name + "}")
  // Use a second digit only if the two digits form a valid group number.
  const length = digits.length > 1 && Number(digits.slice(0, 2)) < count ? 2 : 1, group = Number(digits.slice(0, length))
  return group < count ? (found[group] ?? "") + digits.slice(length) : fail("java.lang.IndexOutOfBoundsException", "No group " + group)
})
J.replaceAll = (text, pattern, replacement, flags) => text.replace(compiled(pattern, flags), (...found) => replacementOf(replacement, found))

J.split = (text, pattern, limit) => {
  if (text === "") return [""]
  const parts = [], expression = compiled(pattern, "g")
  let from = 0, found
  while ((limit <= 0 || parts.length < limit - 1) && (found = expression.exec(text)) !== null) {
    const end = found.index + found[0].length
    if (found[0] === "") expression.lastIndex += text.codePointAt(end) > 0xffff ? 2 : 1
    if (end === 0) continue
    parts.push(text.slice(from, found.index))
    from = end
  }
  parts.push(text.slice(from))
  while (limit === 0 && parts.length > 1 && parts[parts.length - 1] === "") parts.pop()
  return limit === 0 && parts.length === 1 && parts[0] === "" && from > 0 ? [] : parts
}
`
