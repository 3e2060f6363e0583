import { InvalidArgumentError } from "commander"

/**
 * Parses an option or argument that names a directory. It rejects the empty string, because an unset shell variable
 * would otherwise select `/` or the current directory.
 */
export function directoryPath(text: string): string {
  if (text === "") throw new InvalidArgumentError("expected a directory, not an empty string")
  return text
}
