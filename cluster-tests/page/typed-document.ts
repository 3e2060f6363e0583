// Runs the `console` and `js` blocks of documentation pages as tests. Every command is executed, and its output must
// contain every line that the page shows. "…" matches any text. A `js` block shows its output in trailing comments.
//
// Only the addresses and the working directory are changed, to the test's own. Read-only commands are retried until their
// output matches, because the test moves from one command to the next faster than a person would.
import { execFile } from "node:child_process"
import { readFileSync } from "node:fs"
import { resolve } from "node:path"
import { expect, onTestFinished } from "vitest"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { type Foreground, inForeground } from "../processes/foreground.ts"
import { temporaryDirectory } from "../processes/launcher.ts"

const ROOT = resolve(import.meta.dirname, "../..")
const LAUNCHER = `"${process.execPath}" "${ROOT}/node/launch.mjs"`
const ENV = { ...process.env, LC_ALL: "C.UTF-8", CQLSH_HOST: FIRST_ADDRESS, FORCE_COLOR: "0" }
const RETRY_TIMEOUT_MS = 30_000
const COMMAND_TIMEOUT_MS = 120_000

export interface Step {
  /** The text before the `$`, which names the machine. */
  readonly prompt: string
  readonly command: string
  readonly lines: readonly string[]
}

/**
 * Follows the pages in order in one directory, as a reader does. `npm start` first stops the cluster that is running.
 * Resolves with the number of commands.
 */
export async function typeDocument(...paths: readonly string[]): Promise<number> {
  const { path: cwd, remove } = temporaryDirectory()
  onTestFinished(remove)
  const steps = paths.flatMap(stepsOf)
  let cluster: Foreground | null = null
  for (const step of steps) {
    if (step.command.includes("npm start")) {
      await cluster?.stop()
      cluster = await inForeground("sh", ["-c", forTest(step.command)], /^[^]*Watch it.*\n/, { cwd, env: ENV })
      expect(missingLines(cluster.ready, step.lines), cluster.ready).toEqual([])
    } else await runStep(step, cwd)
  }
  return steps.length
}

export function stepsOf(path: string): Step[] {
  const blocks = readFileSync(`${ROOT}/${path}`, "utf8").matchAll(/^```(console|js)\n([^]*?)^```$/gm)
  return [...blocks].flatMap(([, language, block = ""]) => {
    if (language === "js") {
      const command = `cd "${ROOT}" && "${process.execPath}" --input-type=module <<'END'\n${block}END`
      return [{ prompt: "", command, lines: block.match(/(?<=\) \/\/ ).*/g) ?? [] }]
    }
    return block.split(/^(?=\w*\$ )/m).map((text) => {
      const [first = "", ...lines] = text.replaceAll("\\\n", "").trimEnd().split("\n")
      const at = first.indexOf("$ ")
      return { prompt: first.slice(0, at), command: first.slice(at + 2), lines }
    })
  })
}

export async function runStep({ command, lines }: Step, directory: string): Promise<void> {
  const isAskedAgain = /[ "]SELECT [^"]*"$| status$/.test(command) && !command.includes("CREATE")
  const deadlineMs = performance.now() + RETRY_TIMEOUT_MS
  let output = await type(command, directory)
  // A running node accepts connections even just after a partition, so a connection error is never retried.
  const isEarly = (): boolean =>
    isAskedAgain && !output.startsWith("Connection error") && missingLines(output, lines).length > 0
  while (isEarly() && performance.now() < deadlineMs) output = await type(command, directory)
  expect(missingLines(output, lines), `${command}\n${output}`).toEqual([])
  // If the page shows no output, the command must at least not report an error.
  if (lines.length === 0) expect(output, command).not.toMatch(/error|exception/i)
}

function withTestAddresses(text: string): string {
  return text.replaceAll(/\b(?:127|10)\.0\.0\./g, FIRST_ADDRESS.replace(/\d+$/, ""))
}

export function forTest(command: string): string {
  return withTestAddresses(command)
    .replace(/^npm start --/, `exec ${LAUNCHER} start --first-address ${FIRST_ADDRESS}`)
    .replace(/^npm run nodetool --(?! -h)/, `$& -h ${FIRST_ADDRESS}`)
    .replaceAll(/npm run (cqlsh|nodetool) --/g, `${LAUNCHER} $1`)
    .replaceAll(/npm run belvedere --|(?<=^|; )belvedere/g, LAUNCHER)
}

function type(command: string, cwd: string): Promise<string> {
  return new Promise((done) => {
    execFile(
      "sh",
      ["-c", `exec 2>&1; ${forTest(command)}`],
      { cwd, timeout: COMMAND_TIMEOUT_MS, env: ENV },
      (error, out) => {
        done(error === null ? out : `${out}error: the command ended with ${error.signal ?? error.code}`)
      },
    )
  })
}

/** A line that the page shows twice must be printed twice. */
function missingLines(output: string, lines: readonly string[]): string[] {
  return lines.filter((line) => occurrences(output, line) < lines.filter((each) => each === line).length)
}

function occurrences(output: string, line: string): number {
  const pattern = withTestAddresses(line)
    .trim()
    .split("…")
    .map((part) => part.replace(/[.*+?^${}()|[\]\\]/g, "\\$&").replace(/ +/g, " +"))
    .join(".*")
  return output.match(new RegExp(`^ *${pattern} *$`, "gm"))?.length ?? 0
}
