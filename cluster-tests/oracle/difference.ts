// Two answers to one question, and what rules want to know of them (named-differences.ts).
import { type Answered, type Question, refusalOf } from "./questions.ts"

export interface Difference {
  readonly question: Question
  /** As it is printed. */
  readonly statement: string
  readonly ours: readonly string[]
  readonly theirs: readonly string[]
  /** What was asked before it in its world. */
  readonly history: readonly Answered[]
}

/** `heading`: name and type of the column, by Cassandra. Headings are cells as well. */
export type CellTest = (ours: string, theirs: string, heading: string) => boolean

/** Both have answered with as many rows and columns, and all cells that differ pass the test. */
export function differsOnlyIn({ ours, theirs }: Difference, test: CellTest): boolean {
  if (ours.length !== theirs.length || refusalOf(ours) !== "" || refusalOf(theirs) !== "") return false
  const headings = cellsOf(theirs.find((line) => !line.startsWith("warning: ")))
  return theirs.every((line, index) => {
    const [mine, other] = [cellsOf(ours[index]), cellsOf(line)]
    return (
      mine.length === other.length &&
      other.every((cell, at) => cell === mine[at] || test(mine[at] as string, cell, headings[at] ?? ""))
    )
  })
}

export function isNotApplied(lines: readonly string[]): boolean {
  return lines.some((line) => line.startsWith("[applied]")) && cellsOf(lines.at(-1))[0] === "false"
}

export function cellsOf(line = ""): string[] {
  return line.split(" | ")
}

/** The changes of the schema that were accepted, a line each. The generator uses no name twice. */
export function schemaText({ history }: Difference): string {
  return history
    .filter(({ theirs }) => /^(created|updated|dropped) /.test(theirs.at(-1) ?? ""))
    .map(({ question }) => question.requests[0]?.text)
    .join("\n")
}

/** A column's name as the generator writes it. */
export const NAME = String.raw`(?:"[A-Za-z]\d+(?: x|""q)?"|\b[a-z]\d+\b)`

/** Columns behind whose name the schema has this, also by the names that they got later. */
export function columnsWith(difference: Difference, behind: string): string[] {
  const schema = schemaText(difference)
  const names = [...schema.matchAll(new RegExp(`(${NAME}) (?=${behind})`, "g"))].map(([, name]) => name as string)
  for (const [, from, to] of schema.matchAll(/ RENAME (.*) TO (.*)/g))
    if (names.includes(from as string)) names.push(to as string)
  return names
}
