// What a request was answered, and how two answers are compared.

/** An answer that no healthy server gives. */
export class Wrong extends Error {
  override readonly name = "Wrong"
}

/** The rows of all pages. */
export interface Rows {
  /** The columns, then a line for each row. */
  readonly lines: readonly string[]
  readonly cells: readonly (readonly (Buffer | null)[])[]
}

/** Throws Wrong, with the first lines that differ. */
export function compare(what: string, wanted: readonly string[], found: readonly string[]): void {
  for (let at = 0; at < Math.max(wanted.length, found.length); at++) {
    if (wanted[at] !== found[at]) throw new Wrong(`${what}\n  ${wanted[at] ?? "nothing"}\n  ${found[at] ?? "nothing"}`)
  }
}
