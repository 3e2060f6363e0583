// `npm run cqlsh`: the real cqlsh with the words given, found on the path or in the cache where the tests install it.
// Where there is none, the small shell answers in its place.
import { spawn, spawnSync } from "node:child_process"
import { existsSync } from "node:fs"
import { join, resolve } from "node:path"

/** Where a virtual environment with cqlsh is kept, relative to the project. */
export const CQLSH_ENVIRONMENT = "node_modules/.cache/cqlsh"

/**
 * cqlsh warns of every server but the release that it was packed with, a number that says nothing about Belvedere: its check is left out.
 * Nor are modules looked for in the current folder, as Python does for a program in its arguments.
 */
const PROGRAM = [
  "import sys",
  "sys.path = [folder for folder in sys.path if folder]",
  "from cqlshlib import cqlshmain",
  "cqlshmain.Shell.check_build_versions = lambda shell: None",
  "cqlshmain.main(sys.argv[1:], '')",
].join("\n")

/** What starts the cqlsh of a virtual environment; cqlsh's own words follow. */
export function cqlshOf(environment: string): [string, ...string[]] {
  return [join(environment, "bin/python"), "-c", PROGRAM]
}

function findCqlsh(): [string, ...string[]] | null {
  const environment = resolve(CQLSH_ENVIRONMENT)
  if (existsSync(join(environment, "bin/cqlsh"))) return cqlshOf(environment)
  return spawnSync("cqlsh", ["--version"], { stdio: "ignore" }).status === 0 ? ["cqlsh"] : null
}

/** Resolves with cqlsh's exit code. */
export async function runCqlsh(words: readonly string[]): Promise<number> {
  const cqlsh = findCqlsh()
  if (cqlsh === null) {
    const install = `python3 -m venv ${CQLSH_ENVIRONMENT} && ${CQLSH_ENVIRONMENT}/bin/pip install cqlsh`
    process.stderr.write(`cqlsh is not installed: a smaller shell stands in. For the real one: ${install}\n`)
    return (await import("./shell.ts")).runShell(words)
  }
  // Ctrl-C is cqlsh's, which gives up the line and goes on. The terminal tells this process too, and it must outlive its child.
  process.on("SIGINT", () => undefined)
  const [command, ...first] = cqlsh
  const child = spawn(command, [...first, ...words], { stdio: "inherit" })
  return new Promise((resolve, reject) => {
    child.once("error", reject)
    child.once("exit", (code) => resolve(code ?? 1))
  })
}
