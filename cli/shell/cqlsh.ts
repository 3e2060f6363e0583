// `npm run cqlsh`: runs the real cqlsh with the given arguments. It is looked for in the cache where the tests install
// it, and then on the PATH. If it is not installed, the built-in shell (shell.ts) runs instead.
import { spawn, spawnSync } from "node:child_process"
import { existsSync } from "node:fs"
import { join, resolve } from "node:path"

/** The path of the Python virtual environment that holds cqlsh, relative to the project root. */
export const CQLSH_ENVIRONMENT = "node_modules/.cache/cqlsh"

/**
 * The Python program that launches cqlsh. It disables cqlsh's version check, which warns about any server release other
 * than the one cqlsh was packaged with and is meaningless for Belvedere. It also removes the current directory from the
 * module path, where `python -c` puts it.
 *
 * Cassandra 5's cqlsh continues a statement from BEGIN until APPLY, so the program shows it that token for the COMMIT of a
 * transaction. cqlsh sends the original text.
 */
const PROGRAM = [
  "import sys",
  "sys.path = [folder for folder in sys.path if folder]",
  "from cqlshlib import cqlshmain",
  "cqlshmain.Shell.check_build_versions = lambda shell: None",
  "from cqlshlib.cqlhandling import CqlParsingRuleSet as rules",
  "massage = rules.cql_massage_tokens",
  "def end_transactions(self, lexed):",
  "    tokens = massage(self, lexed)",
  "    words = [token[1].upper() for token in tokens]",
  "    ends = lambda at: words[at:at + 3] == ['COMMIT', 'TRANSACTION', ';']",
  "    return [(token[0], 'APPLY', token[2]) if ends(at) else token for at, token in enumerate(tokens)]",
  "rules.cql_massage_tokens = end_transactions",
  "cqlshmain.main(sys.argv[1:], '')",
].join("\n")

/** Returns the command line that starts the cqlsh of a virtual environment. The caller appends cqlsh's arguments. */
export function cqlshOf(environment: string): [string, ...string[]] {
  return [join(environment, "bin/python"), "-c", PROGRAM]
}

function findCqlsh(): [string, ...string[]] | null {
  const environment = resolve(CQLSH_ENVIRONMENT)
  if (existsSync(join(environment, "bin/cqlsh"))) return cqlshOf(environment)
  return spawnSync("cqlsh", ["--version"], { stdio: "ignore" }).status === 0 ? ["cqlsh"] : null
}

/** Runs cqlsh, or the built-in shell if it is not installed, and resolves with the exit code. */
export async function runCqlsh(args: readonly string[]): Promise<number> {
  const cqlsh = findCqlsh()
  if (cqlsh === null) {
    const install = `python3 -m venv ${CQLSH_ENVIRONMENT} && ${CQLSH_ENVIRONMENT}/bin/pip install cqlsh`
    process.stderr.write(`cqlsh is not installed: using the built-in shell. For the real one: ${install}\n`)
    return (await import("./shell.ts")).runShell(args)
  }
  // cqlsh handles Ctrl-C by discarding the current line. The terminal also sends the signal to this process, which must
  // ignore it in order to outlive its child.
  process.on("SIGINT", () => undefined)
  const [command, ...first] = cqlsh
  const child = spawn(command, [...first, ...args], { stdio: "inherit" })
  return new Promise((resolve, reject) => {
    child.once("error", reject)
    child.once("exit", (code) => resolve(code ?? 1))
  })
}
