// Keeps secrets out of reports. The rules compare real values; only the text that is shown passes through here.
//
// A value is hidden if its column is masked or looks secret (node/recording/secret-columns.ts), if it names a secret as
// in {"password": ...}, or if it contains a value that some request had in such a column. Where the column of a value
// is unknown, as for a literal, it is hidden whenever the table has a secret column.
import { REDACTED } from "../../../cql/language/redaction.ts"
import { replaceLiterals } from "../../../node/faults/statement-shape.ts"
import { CUT_SUFFIX, type RecordedCell } from "../../../node/recording/request-record.ts"
import { looksSecret } from "../../../node/recording/secret-columns.ts"
import type { Request } from "./history.ts"
import { keyParts, plainText, termsOf } from "./values.ts"

/** Shorter values occur in other text by chance, so they are hidden only in their own columns. */
const MIN_TRACKED_LENGTH = 6
const ASSIGNED_NAME = /(?<![\w.-])([\w.-]+)\\?["']?\s*[:=]\s*/g
const URL_PASSWORD = /(?<=:\/\/[^\s:/@]*:)[^\s@/]+?(?=@|\.\.\.#)/g
/** In a command, a space also ends an option, and a bare colon is part of a test's or task's name. */
const NAME_IN_COMMAND = /(?<![\w.-])([\w.-]+)(?:\\?["']\s*[:=]|\s*=|:\s|(?<=(?:^|\s)-[\w.-]+)\s)\s*/g
const HARMLESS_OPTION = /^--(?:no-|tokens$)/

export class Secrets {
  readonly #isShown: boolean
  readonly #columns = new Set<string>()
  /** The known secret values, by their first characters. */
  readonly #values = new Map<string, Set<string>>()

  constructor(isShown = false) {
    this.#isShown = isShown
  }

  learn(requests: readonly Request[]): void {
    if (this.#isShown) return
    for (const { secretColumns = [], values, boundColumns = [], writes = [], reads = [] } of requests) {
      for (const column of secretColumns) this.#columns.add(column)
      if (secretColumns.length === 0) continue
      const track = (column: string | null | undefined, value = ""): void => {
        const text = plainText(value).replace(CUT_SUFFIX, "")
        if (!secretColumns.includes(column ?? "") || text.length < MIN_TRACKED_LENGTH) return
        const start = text.slice(0, MIN_TRACKED_LENGTH)
        this.#values.set(start, (this.#values.get(start) ?? new Set<string>()).add(text))
      }
      for (const [index, value] of values.entries()) track(boundColumns[index], value)
      for (const { key, cells } of [...writes, ...reads]) {
        const keys = [key, ...new Set(cells.map(({ row = "" }) => row))]
        for (const [column, value] of keys.flatMap(keyParts)) track(column, value)
        for (const { column, value } of cells) track(column, value)
      }
    }
  }

  statement(request: Request): string {
    const { statement } = request
    return this.#mayHaveSecret(request) || this.#withoutKnown(statement) !== statement
      ? withoutLiterals(statement)
      : statement
  }

  values(request: Request): string[] {
    const isSensitive = this.#mayHaveSecret(request)
    return request.values.map((value, index) => {
      const column = request.boundColumns?.[index] ?? null
      return column === null && isSensitive ? REDACTED : this.cell({ column: column ?? "", value })
    })
  }

  cell({ column = "", path = "", value = "" }: Omit<RecordedCell, "timestamp">): string {
    if (this.#isShown) return value
    return this.#columns.has(column) || looksSecret(path) || this.#revealsSecret(plainText(value)) ? REDACTED : value
  }

  key(key: string): string {
    return keyParts(key)
      .map(([column, value]) => `${column} = ${this.cell({ column, value })}`)
      .join(", ")
  }

  /** For text of any form, such as a line of a log. Everything after `password=` or the like is hidden. */
  text(text: string, names = ASSIGNED_NAME): string {
    if (this.#isShown) return text
    const lines = this.#withoutKnown(text).replaceAll(URL_PASSWORD, REDACTED).split("\n")
    return lines.map((line) => this.#withoutAssigned(line, names)).join("\n")
  }

  /** For the words of a command line, in which a secret may also follow its option. */
  words(words: readonly string[]): string[] {
    return words.map((word, index) => {
      const option = /^--?[\w.-]+$/.exec(words[index - 1] ?? "")?.[0] ?? ""
      const isSecret = option === "-p" ? words.includes("-u") : looksSecret(option) && !HARMLESS_OPTION.test(option)
      return !this.#isShown && isSecret && !word.startsWith("--") ? REDACTED : this.text(word, NAME_IN_COMMAND)
    })
  }

  #mayHaveSecret(request: Request): boolean {
    if (this.#isShown) return false
    if (request.secretColumns !== undefined) return true
    // The key of a map can name a secret: settings['api_key'] = ?.
    const hasMap = /[[{]/.test(request.statement)
    return termsOf(request).some((term) => this.#revealsSecret(term) || (hasMap && looksSecret(term)))
  }

  #revealsSecret(text: string): boolean {
    return this.text(text) !== text
  }

  #withoutAssigned(line: string, names: RegExp): string {
    const isSecret = (name = ""): boolean =>
      (looksSecret(name) && !HARMLESS_OPTION.test(name)) || this.#columns.has(name)
    const found = [...line.matchAll(names)].find(([, name]) => isSecret(name))
    return found === undefined ? line : line.slice(0, found.index + found[0].length) + REDACTED
  }

  /** Also hides the rest of the word, because only the start of a long value is known. */
  #withoutKnown(text: string): string {
    let result = ""
    for (let at = 0; at < text.length;) {
      const candidates = this.#values.get(text.slice(at, at + MIN_TRACKED_LENGTH))
      const found = [...(candidates ?? [])].find((value) => text.startsWith(value, at))
      result += found === undefined ? text[at] : REDACTED
      at += found === undefined ? 1 : found.length + text.slice(at + found.length).search(/[\s"',)]|$/)
    }
    return result
  }
}

/** The result has the same shape as the statement, so findings still merge across runs. */
function withoutLiterals(statement: string): string {
  return replaceLiterals(statement, (literal) => (/^null$/i.test(literal) ? literal : `'${REDACTED}'`))
}
