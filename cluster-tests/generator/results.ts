// The result type of generated queries, and the comparison of two results.

/** Thrown for a response that a correct server would never give. */
export class Wrong extends Error {
  override readonly name = "Wrong"
}

/** A query result, with all its pages combined. */
export interface Rows {
  /** A header line with the columns, followed by one line per row. */
  readonly lines: readonly string[]
  readonly cells: readonly (readonly (Buffer | null)[])[]
}

/** Throws Wrong, quoting the first pair of lines that differ, unless the two lists are equal. */
export function compare(what: string, wanted: readonly string[], found: readonly string[]): void {
  for (let at = 0; at < Math.max(wanted.length, found.length); at++) {
    if (wanted[at] !== found[at]) throw new Wrong(`${what}\n  ${wanted[at] ?? "nothing"}\n  ${found[at] ?? "nothing"}`)
  }
}
