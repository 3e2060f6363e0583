// Starts Apache's cqlsh, which the tests and benchmarks compare with the built-in shell.
import { join } from "node:path"

/** The path of the Python virtual environment that holds cqlsh, relative to the project root. */
export const CQLSH_ENVIRONMENT = "node_modules/.cache/cqlsh"

/**
 * The Python program that launches cqlsh. It disables cqlsh's version check, which warns about any server release other
 * than the one cqlsh was packaged with and is meaningless for Belvedere. It also removes the current directory from the
 * module path, where `python -c` puts it.
 */
const PROGRAM = [
  "import sys",
  "sys.path = [folder for folder in sys.path if folder]",
  "from cqlshlib import cqlshmain",
  "cqlshmain.Shell.check_build_versions = lambda shell: None",
  "cqlshmain.main(sys.argv[1:], '')",
].join("\n")

/** Returns the command line that starts the cqlsh of a virtual environment. The caller appends cqlsh's arguments. */
export function cqlshOf(environment: string): [string, ...string[]] {
  return [join(environment, "bin/python"), "-c", PROGRAM]
}
