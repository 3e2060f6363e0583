import { appendFileSync, mkdirSync, readFileSync } from "node:fs"
import { dirname } from "node:path"

export const MAX_HISTORY_ENTRIES = 1000
/** Also matches mistyped statements, which contain the password as much as correct ones. */
const HAS_PASSWORD = /^login\b|password\W*['"$]|^\w+\s+(role|user)\b.*\bwith\b.*['"$]/i

/** The statements that were typed, one to a line, in the file that cqlsh uses. Those with a password are left out. */
export class History {
  /** The oldest entry comes first. */
  readonly entries: string[] = []
  readonly #path: string
  readonly #warn: (text: string) => void
  #isSaved: boolean

  constructor(path: string, isSaved: boolean, warn: (text: string) => void) {
    this.#path = path
    this.#isSaved = isSaved
    this.#warn = warn
    try {
      this.entries = readFileSync(path, "utf8").split("\n").filter(Boolean).slice(-MAX_HISTORY_ENTRIES)
    } catch {
      // There is no history yet. If the file cannot be written either, add() reports that.
    }
  }

  add(statement: string): void {
    const entry = statement.replaceAll(/\r?\n/g, " ")
    if (HAS_PASSWORD.test(entry) || entry === this.entries.at(-1)) return
    if (this.entries.push(entry) > MAX_HISTORY_ENTRIES) this.entries.shift()
    if (!this.#isSaved) return
    try {
      mkdirSync(dirname(this.#path), { recursive: true })
      appendFileSync(this.#path, `${entry}\n`, { mode: 0o600 })
    } catch (error) {
      this.#isSaved = false
      this.#warn(`Warning: Command history will not be saved: ${(error as Error).message}`)
    }
  }
}
