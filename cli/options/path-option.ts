import { InvalidArgumentError } from "commander"

/** Reads an option or argument as a directory. An unset shell variable would otherwise mean `/` or the current one. */
export function directoryPath(text: string): string {
  if (text === "") throw new InvalidArgumentError("expected a directory, not an empty string")
  return text
}
