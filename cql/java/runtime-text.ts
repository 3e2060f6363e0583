// Part of the runtime library for Java UDFs, as JavaScript source for the sandbox: String, StringBuilder, and number
// parsing and formatting. runtime.ts joins all parts into one scope, and translated code calls the helpers on `J`.
export const TEXT_RUNTIME = String.raw`
const textIndex = (message) => fail("java.lang.StringIndexOutOfBoundsException", message)
J.charAt = (text, index) => { const code = text.charCodeAt(index); return Number.isNaN(code) ? textIndex("String index out of range: " + index) : code }
J.codePointAt = (text, index) => text.codePointAt(index) ?? textIndex("index " + index + ", length " + text.length)
J.substring = (text, from, to = text.length) => from < 0 || to > text.length || from > to ? textIndex("begin " + from + ", end " + to + ", length " + text.length) : text.substring(from, to)
J.isWhite = (code) => (code >= 9 && code <= 13) || (code >= 28 && code <= 32) || (code !== 0xa0 && code !== 0x2007 && code !== 0x202f && /[\p{Zs}\p{Zl}\p{Zp}]/u.test(String.fromCodePoint(code)))
J.trim = (text) => {
  let from = 0, to = text.length
  while (from < to && text.charCodeAt(from) <= 32) from++
  while (to > from && text.charCodeAt(to - 1) <= 32) to--
  return text.slice(from, to)
}
J.strip = (text, sides) => {
  let from = 0, to = text.length
  while (sides !== 2 && from < to && J.isWhite(text.charCodeAt(from))) from++
  while (sides !== 1 && to > from && J.isWhite(text.charCodeAt(to - 1))) to--
  return text.slice(from, to)
}
J.repeat = (text, count) => count < 0 ? illegal("count is negative: " + count) : text.repeat(count)
J.compareIgnoringCase = (a, b) => { const fold = (text) => Array.from(text, (one) => { const upper = one.toUpperCase(); return upper.length === one.length ? upper.toLowerCase() : one }).join(""); return compareText(fold(a), fold(b)) }
J.sameIgnoringCase = (a, b) => b !== null && a.length === b.length && J.compareIgnoringCase(a, b) === 0
J.lastIndexOf = (text, searched, from) => from < 0 ? -1 : text.lastIndexOf(searched, from)
J.startsAt = (text, start, at) => at >= 0 && text.startsWith(start, at) && at + start.length <= text.length
/** Escapes dollar signs, which are special in the replacement string of replaceAll. */
J.literally = (text) => text.replaceAll("$", "$$$$")
J.join = (separator, values) => { const parts = []; J.each(values, (value) => parts.push(J.text(value))); return parts.join(separator) }
J.charsText = (codes) => { let text = ""; for (let at = 0; at < codes.length; at++) text += String.fromCharCode(codes[at]); return text }
J.chars = (text) => { const codes = new Uint16Array(text.length); for (let at = 0; at < text.length; at++) codes[at] = text.charCodeAt(at); return codes }
const utf8 = (text) => {
  const bytes = []
  for (const one of text) {
    const code = one.codePointAt(0)
    if (code < 0x80) bytes.push(code)
    else if (code < 0x800) bytes.push(0xc0 | code >> 6, 0x80 | code & 63)
    else if (code >= 0xd800 && code < 0xe000) bytes.push(63)
    else if (code < 0x10000) bytes.push(0xe0 | code >> 12, 0x80 | code >> 6 & 63, 0x80 | code & 63)
    else bytes.push(0xf0 | code >> 18, 0x80 | code >> 12 & 63, 0x80 | code >> 6 & 63, 0x80 | code & 63)
  }
  return bytes
}
J.bytes = (text) => Int8Array.from(utf8(text))
J.bytesText = (bytes) => {
  let text = ""
  for (let at = 0; at < bytes.length;) {
    const first = bytes[at] & 255, size = first < 0x80 ? 1 : first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2
    let code = size === 1 ? first : first & (0xff >> (size + 1)), taken = 1
    while (taken < size && (bytes[at + taken] & 0xc0) === 0x80) code = code << 6 | bytes[at + taken++] & 63
    text += taken === size && first < 0xf8 && (size === 1 || first >= 0xc2) ? String.fromCodePoint(code) : "\ufffd"
    at += taken
  }
  return text
}

const notNumber = (text, radix) => fail("java.lang.NumberFormatException", text === null ? "Cannot parse null string" : 'For input string: "' + text + '"' + (radix === 10 ? "" : " under radix " + radix))
const whole = (text, radix) => {
  if (text === null) return notNumber(text, radix)
  const digits = /^[+-]?([0-9a-zA-Z]+)$/.exec(text)?.[1]
  if (digits === undefined) return notNumber(text, radix)
  let value = 0n
  if (radix === 10 && /^\d+$/.test(digits)) value = BigInt(digits)
  else for (const digit of digits) { const worth = parseInt(digit, 36); if (worth >= radix) notNumber(text, radix); value = value * BigInt(radix) + BigInt(worth) }
  return text[0] === "-" ? -value : value
}
const RANGES = { byte: [-128n, 127n, "Value out of range. Value:"], short: [-32768n, 32767n, "Value out of range. Value:"], int: [BigInt(MIN_INT), BigInt(MAX_INT)], long: [MIN_LONG, MAX_LONG] }
J.parseWhole = (text, radix, type) => {
  const value = whole(text, radix), [least, most, words] = RANGES[type]
  if (value >= least && value <= most) return type === "long" ? value : Number(value)
  return words === undefined ? notNumber(text, radix) : fail("java.lang.NumberFormatException", words + '"' + text + '" Radix:' + radix)
}
J.parseFloating = (text) => {
  if (text === null) nullPointer(null)
  const bare = J.trim(text)
  if (bare === "") fail("java.lang.NumberFormatException", "empty String")
  const parts = /^([+-]?)(NaN|Infinity|(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?)[fFdD]?$/.exec(bare)
  return parts === null ? notNumber(text, 10) : Number(parts[1] + parts[2])
}
J.inRadix = (value, radix) => value.toString(radix >= 2 && radix <= 36 ? radix : 10)
J.unsignedText = (value, radix) => (typeof value === "bigint" ? unsigned(64, value) : value >>> 0).toString(radix)
J.rotated = (value, by) => typeof value === "bigint" ? BigInt.asIntN(64, value << BigInt(by & 63) | unsigned(64, value) >> BigInt(-by & 63)) : value << by | value >>> -by
J.withSign = (value, of) => of < 0 || Object.is(of, -0) ? -Math.abs(value) : Math.abs(value)
J.bitCount = (value) => { let count = 0; for (let left = unsigned(64, BigInt(value)); left !== 0n; left &= left - 1n) count++; return count }
J.leadingZeros = (value) => { const high = Number(unsigned(64, value) >> 32n); return high === 0 ? 32 + Math.clz32(Number(unsigned(32, value))) : Math.clz32(high) }
J.trailingZeros = (value) => { const low = value & -value; return value === 0n ? 64 : 63 - J.leadingZeros(low) }
J.charIs = (code, pattern) => pattern.test(String.fromCodePoint(code))
J.LETTER = /\p{L}/u; J.DIGIT = /\p{Nd}/u; J.LETTER_OR_DIGIT = /[\p{L}\p{Nd}]/u; J.UPPER = /\p{Uppercase}/u; J.LOWER = /\p{Lowercase}/u
J.changeCase = (code, changed) => changed.length === 1 ? changed.charCodeAt(0) : code
J.digit = (code, radix) => { const value = parseInt(String.fromCharCode(code), 36); return value < radix ? value : -1 }
J.forDigit = (digit, radix) => digit >= 0 && digit < radix && radix >= 2 && radix <= 36 ? digit.toString(36).charCodeAt(0) : 0

class StringBuilder {
  constructor(text = "") { this.s = text }
  append(text) { this.s += text; return this }
  length() { return this.s.length }
  set(text) { this.s = text; return this }
  insert(at, text) { if (at < 0 || at > this.s.length) textIndex("offset " + at + ", length " + this.s.length); return this.set(this.s.slice(0, at) + text + this.s.slice(at)) }
  deleteRange(from, to) { const end = Math.min(to, this.s.length); if (from < 0 || from > end) textIndex("start " + from + ", end " + end + ", length " + this.s.length); return this.set(this.s.slice(0, from) + this.s.slice(end)) }
  replace(from, to, text) { const end = Math.min(to, this.s.length); if (from < 0 || from > end) textIndex("start " + from + ", end " + end + ", length " + this.s.length); return this.set(this.s.slice(0, from) + text + this.s.slice(end)) }
  checked(at) { return at >= 0 && at < this.s.length ? at : textIndex("index " + at + ",length " + this.s.length) }
  deleteCharAt(at) { this.checked(at); return this.set(this.s.slice(0, at) + this.s.slice(at + 1)) }
  setCharAt(at, code) { this.checked(at); this.s = this.s.slice(0, at) + String.fromCharCode(code) + this.s.slice(at + 1) }
  setLength(length) { this.s = this.s.slice(0, length).padEnd(length, "\0") }
  reverse() { return this.set(Array.from(this.s).reverse().join("")) }
  toString() { return this.s }
  equals(other) { return this === other }
  hashCode() { return 1 }
  compareTo(other) { return compareText(this.s, other.s) }
}
named("java.lang.StringBuilder", StringBuilder)
J.StringBuilder = StringBuilder

const grouped = (digits) => digits.replace(/\B(?=(\d{3})+(?!\d))/g, ",")
const formatNumber = (value, flags, type, precision) => {
  const isWhole = type !== "f" && type !== "e"
  const raw = value instanceof Box || isWhole ? value.v : value
  const exact = value instanceof BigDecimal ? value : Number.isFinite(raw) ? new BigDecimal(...decimalOf(value instanceof Double ? J.doubleText(value.v) : value.toString())) : null
  if (!isWhole && exact === null) return raw > 0 && flags.includes("+") ? "+" + raw : String(raw)
  const isNegative = isWhole ? raw < 0 : exact.signum() < 0 || Object.is(raw, -0)
  let size = isWhole ? String(raw).replace("-", "") : type === "f" ? exact.abs().setScale(precision, 4).toPlainString() : Math.abs(Number(raw)).toExponential(precision).replace(/e([+-])(\d)$/, "e$10$2")
  if (flags.includes(",")) size = size.replace(/^\d+/, grouped)
  if (isNegative) return flags.includes("(") ? "(" + size + ")" : "-" + size
  return flags.includes("+") ? "+" + size : flags.includes(" ") ? " " + size : size
}
const formatted = (value, conversion, flags, precision) => {
  const kind = conversion.toLowerCase()
  const mismatch = () => fail("java.util.IllegalFormatConversionException", conversion + " != " + J.nameOf(value))
  if (kind === "b") return value === null ? "false" : typeof value === "boolean" ? String(value) : "true"
  if (kind === "s" || value === null) { const text = J.text(value); return precision === undefined ? text : text.slice(0, precision) }
  if (kind === "h") return J.unsignedText(J.hash(value), 16)
  if (kind === "c") return value instanceof Character || value instanceof Int ? String.fromCodePoint(value.v) : mismatch()
  const isWhole = value instanceof BigInteger || (value instanceof Box && !(value instanceof Double) && !(value instanceof Character))
  if (kind === "d") return isWhole ? formatNumber(value, flags, kind) : mismatch()
  if (kind === "x" || kind === "o") {
    if (!isWhole) return mismatch()
    const bits = value instanceof Long ? unsigned(64, value.v) : value instanceof BigInteger ? value.v : value.v >>> 0 & (value instanceof Byte ? 255 : value instanceof Short ? 65535 : -1)
    return (flags.includes("#") ? (kind === "x" ? "0x" : "0") : "") + (typeof bits === "number" ? bits >>> 0 : bits).toString(kind === "x" ? 16 : 8)
  }
  if (!(value instanceof Double || value instanceof BigDecimal)) return mismatch()
  if (kind !== "g") return formatNumber(value, flags, kind, precision ?? 6)
  const digits = (precision ?? 6) || 1, number = value.doubleValue(), power = number === 0 ? 0 : Number(number.toExponential(digits - 1).split("e")[1])
  return power >= -4 && power < digits ? formatNumber(value, flags, "f", digits - 1 - power) : formatNumber(value, flags, "e", digits - 1)
}
J.format = (pattern, values) => {
  let next = 0
  return pattern.replace(/%(?:(\d+)\$)?([-#+ 0,(]*)(\d+)?(?:\.(\d+))?([a-zA-Z%]?)/g, (all, index, flags, width, digits, conversion) => {
    if (!/^[bBhHsScCdoxXeEfgGn%]$/.test(conversion)) fail("java.util.UnknownFormatConversionException", "Conversion = '" + (conversion || "%") + "'")
    if (conversion === "n") return "\n"
    const at = index === undefined ? next : Number(index) - 1
    if (conversion !== "%" && at >= values.length) fail("java.util.MissingFormatArgumentException", "Format specifier '" + all + "'")
    let text = conversion === "%" ? "%" : formatted(values[at], conversion, flags, digits === undefined ? undefined : Number(digits))
    if (conversion !== "%" && index === undefined) next++
    if (conversion !== conversion.toLowerCase()) text = text.toUpperCase()
    const wanted = Number(width ?? 0)
    if (flags.includes("-")) return text.padEnd(wanted)
    if (!flags.includes("0") || !/\d/.test(text)) return text.padStart(wanted)
    const sign = /^[-+ (]|^0x/i.exec(text)?.[0] ?? ""
    return sign + text.slice(sign.length).padStart(wanted - sign.length, "0")
  })
}
`
