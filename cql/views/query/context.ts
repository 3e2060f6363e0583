import { InvalidRequestError } from "../../errors.ts"
import { WORK, spendWork } from "../../language/work-budget.ts"

/** Lowering copies parts of a query, and each level of nesting can multiply the copies. */
const MAX_LENGTH = 4_000_000
const MAX_NAMES = 2000

/** What the steps that resolve and lower one definition share. Methods throw InvalidRequestError. */
export class Context {
  /** See resolve/direct.ts. */
  readonly isDirect: boolean
  readonly warnings = new Set<string>()
  /** The names of the columns that may hold arrays, in any table or subquery so far (resolve/arrays.ts). */
  readonly arrays = new Set<string>()
  /** Whether the binder has names to check (query.ts), so that no column may be dropped before it. */
  hasOpenNames = false
  #names = 0
  #length = 0

  constructor(isDirect: boolean) {
    this.isDirect = isDirect
  }

  /** Returns a new name for a table or column. */
  name(stem: string): string {
    if (++this.#names > MAX_NAMES) throw tooLarge()
    return `${stem}$${this.#names}`
  }

  /** Counts a part of a query that is about to be copied or traversed, and returns its text. */
  measure(part: object): string {
    let count = 0
    // A part that is shared counts each time, and may be too large to print.
    const text = JSON.stringify(part, (_, value: unknown) => {
      spendWork(WORK.visit)
      if (++count > MAX_LENGTH / 8) throw tooLarge()
      return value
    })
    if ((this.#length += text.length) > MAX_LENGTH) throw tooLarge()
    return text
  }
}

function tooLarge(): InvalidRequestError {
  return new InvalidRequestError(
    "The subqueries, set operators and outer joins of this materialized view expand to too large a query: make some of them views of their own",
  )
}
