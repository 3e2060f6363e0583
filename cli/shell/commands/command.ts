// What the shell's commands have in common.
import type { LineSource } from "../input/line-source.ts"
import type { Session } from "../session.ts"

/** Patterns for a CQL identifier and a string literal. */
export const NAME = String.raw`\w+|"(?:[^"]|"")+"`
export const STRING = String.raw`'(?:[^']|'')*'|\$\$.*\$\$`

/** The input that a statement came from. */
export interface Input {
  readonly lines: LineSource
  /** The lines that COPY FROM STDIN reads, if they are not `lines`. */
  readonly data?: LineSource
  /** True if a user is reading prompts. */
  readonly isInteractive: boolean
  /** Makes the first statement that fails the last one. */
  readonly stopsAtError: boolean
  readonly history: { readonly entries: readonly string[]; add(statement: string): void } | null
  askPassword(): Promise<string>
}

export interface CommandContext {
  readonly session: Session
  readonly input: Input
  readonly statement: string
  /** Prints an error with the statement's file and line, and counts the statement as failed. */
  fail(text: string): void
  /** Runs the statements of another source. */
  include(lines: LineSource): Promise<void>
  /** Ends the current input. */
  exit(): void
}

export interface Command {
  /** Matches the text after the command's name. Its groups are the arguments. */
  readonly syntax: RegExp
  readonly usage: string
  readonly help: string
  readonly usesFiles?: boolean
  /** Throws an error for the user if the command fails. */
  run(context: CommandContext, args: readonly (string | undefined)[]): void | Promise<void>
}

export function unquoteName(name: string): string {
  return name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name.toLowerCase()
}

/** Text that is not a string literal is returned as it is. */
export function unquoteString(text: string): string {
  if (/^\$\$.*\$\$$/s.test(text)) return text.slice(2, -2)
  return /^'.*'$/s.test(text) ? text.slice(1, -1).replaceAll("''", "'") : text
}
