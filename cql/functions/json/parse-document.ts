// Parses JSON by PostgreSQL's rules. JSON.parse would round numbers, reorder keys and lose the text of the parts.
import type { JsonForm } from "../../../data/cql-type.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { outOfRange, sqlError } from "../sql/errors.ts"
import { type Json, type JsonEntry, MAX_JSON_DEPTH, checkJsonSize, documentBytes, sortedObject } from "./document.ts"

const SPACE = /[ \t\n\r]*/y
const SCALAR = /null|true|false|(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d+))?/y
/** The limits of PostgreSQL's numeric type. */
const MAX_WHOLE_DIGITS = 131_072
const MAX_FRACTION_DIGITS = 16_383

/** Throws FunctionFailureError. */
export function parseDocument(text: Buffer | string, form: JsonForm): Json {
  checkJsonSize(text.length)
  return new DocumentParser(text.toString(), form).parse()
}

/** Validates a text, and returns it in the given form. */
export function inJsonForm(text: Buffer | string, form: JsonForm): Buffer {
  const json = parseDocument(text, form)
  return form === "jsonb" ? documentBytes(json) : Buffer.from(text)
}

class DocumentParser {
  readonly #text: string
  readonly #form: JsonForm
  #at = 0
  /** The total length of the numbers. An exponent lets a short text stand for many digits. */
  #digits = 0

  constructor(text: string, form: JsonForm) {
    this.#text = text
    this.#form = form
  }

  parse(): Json {
    const json = this.#value(0)
    this.#match(SPACE)
    if (this.#at < this.#text.length) throw invalidJson()
    return json
  }

  #value(depth: number): Json {
    if (depth > MAX_JSON_DEPTH)
      throw sqlError("program_limit_exceeded", `a JSON value cannot have more than ${MAX_JSON_DEPTH} levels`)
    this.#match(SPACE)
    const start = this.#at
    const json = this.#container(depth + 1) ?? this.#scalar()
    return this.#form === "jsonb" ? json : { ...json, source: this.#text.slice(start, this.#at) }
  }

  #container(depth: number): Json | null {
    if (this.#take("[")) return { kind: "array", items: this.#listUntil("]", () => this.#value(depth)) }
    if (!this.#take("{")) return null
    const entries = this.#listUntil("}", (): JsonEntry => {
      const key = this.#scalar()
      if (key.kind !== "string" || !this.#take(":")) throw invalidJson()
      return [key.text, this.#value(depth)]
    })
    return this.#form === "jsonb" ? sortedObject(entries) : { kind: "object", entries }
  }

  #listUntil<T>(close: string, parseItem: () => T): T[] {
    if (this.#take(close)) return []
    const items = [parseItem()]
    while (this.#take(",")) items.push(parseItem())
    if (!this.#take(close)) throw invalidJson()
    return items
  }

  #scalar(): Json {
    if (this.#take('"')) return { kind: "string", text: this.#string() }
    const [text, sign = "", whole, fraction = "", exponent = "0"] = this.#match(SCALAR)
    if (whole === undefined) return { kind: text === "null" ? "null" : "boolean", text }
    if (this.#form === "json") return { kind: "number", text }
    const plain = plainNumber(whole + fraction, fraction.length - Number(exponent))
    checkJsonSize((this.#digits += plain.length))
    return { kind: "number", text: /[1-9]/.test(plain) ? sign + plain : plain }
  }

  /** Parses the rest of a string after its opening quote. */
  #string(): string {
    const [text, start] = [this.#text, this.#at - 1]
    while (this.#at < text.length && text[this.#at] !== '"') this.#at += text[this.#at] === "\\" ? 2 : 1
    let value: string
    try {
      value = JSON.parse(text.slice(start, ++this.#at)) as string
    } catch {
      throw invalidJson()
    }
    if (this.#form === "jsonb" && /\p{Surrogate}/u.test(value)) throw invalidJson()
    return value
  }

  #take(symbol: string): boolean {
    if (this.#text.charCodeAt(this.#at) <= 32) this.#match(SPACE)
    const isNext = this.#text[this.#at] === symbol
    if (isNext) this.#at++
    return isNext
  }

  #match(pattern: RegExp): RegExpExecArray {
    pattern.lastIndex = this.#at
    const match = pattern.exec(this.#text)
    if (match === null) throw invalidJson()
    this.#at = pattern.lastIndex
    return match
  }
}

/** Writes the number whose last `scale` digits follow the decimal point. A negative scale appends zeros. */
function plainNumber(digits: string, scale: number): string {
  if (scale > MAX_FRACTION_DIGITS || digits.length - scale > MAX_WHOLE_DIGITS) throw outOfRange("decimal")
  const padded = scale > 0 ? digits.padStart(scale + 1, "0") : digits + "0".repeat(-scale)
  return (scale > 0 ? `${padded.slice(0, -scale)}.${padded.slice(-scale)}` : padded).replace(/^0+(?=\d)/, "")
}

function invalidJson(): Error {
  return sqlError("invalid_text_representation", "invalid input syntax for type json")
}
