// Runs the `console` blocks of a documentation page as tests. Every command is executed, and its output must contain
// every line that the page shows. "…" matches any text.
//
// Only the addresses and the data directory are changed, to the test's own. Read-only commands are retried until their
// output matches, because the test moves from one command to the next faster than a person would.
import { execFile } from "node:child_process"
import { readFileSync } from "node:fs"
import { resolve } from "node:path"
import { expect } from "vitest"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { launch, temporaryDirectory } from "../processes/launcher.ts"

const ROOT = resolve(import.meta.dirname, "../..")
const RETRY_TIMEOUT_MS = 30_000
const COMMAND_TIMEOUT_MS = 120_000
const START = "npm start -- "

interface Step {
  readonly command: string
  readonly lines: readonly string[]
}

/** Runs the page's commands, the first of which must start the cluster. Resolves with the number of other commands. */
export async function typeDocument(path: string): Promise<number> {
  const [first, ...others] = stepsOf(path)
  expect(first?.command).toContain(START)
  const directory = temporaryDirectory()
  const launched = await launch(
    "belvedere start",
    directory.path,
    FIRST_ADDRESS,
    first?.command.slice(START.length).split(" "),
  )
  try {
    for (const step of others) await runStep(step, directory.path)
  } finally {
    launched.process.kill("SIGTERM")
    await launched.exit
    directory.remove()
  }
  return others.length
}

function stepsOf(path: string): Step[] {
  return [...readFileSync(`${ROOT}/${path}`, "utf8").matchAll(/^```console\n([^]*?)^```$/gm)].flatMap(
    ([, block = ""]) =>
      block
        .split(/^\$ /m)
        .slice(1)
        .map((text) => {
          const [command = "", ...lines] = text.trimEnd().split("\n")
          return { command, lines }
        }),
  )
}

async function runStep({ command, lines }: Step, directory: string): Promise<void> {
  const isAskedAgain = /[ "]SELECT [^"]*"$| status$/.test(command) && !command.includes("CREATE")
  const deadlineMs = performance.now() + RETRY_TIMEOUT_MS
  let output = await type(command, directory)
  // A running node accepts connections even just after a partition, so a connection error is never retried.
  const isEarly = (): boolean =>
    isAskedAgain && !output.startsWith("Connection error") && !lines.every((line) => containsLine(output, line))
  while (isEarly() && performance.now() < deadlineMs) output = await type(command, directory)
  expect(
    lines.filter((line) => !containsLine(output, line)),
    `${command}\n${output}`,
  ).toEqual([])
  // If the page shows no output, the command must at least not report an error.
  if (lines.length === 0) expect(output, command).not.toMatch(/error|exception/i)
}

function withTestAddresses(text: string): string {
  return text.replaceAll("127.0.0.", FIRST_ADDRESS.replace(/\d+$/, ""))
}

function type(command: string, directory: string): Promise<string> {
  const launcher = `"${process.execPath}" node/launch.mjs`
  const typed = withTestAddresses(command)
    .replaceAll(".belvedere/", `${directory}/`)
    .replaceAll(/npm run (cqlsh|nodetool) --/g, `${launcher} $1`)
    .replaceAll("npm run belvedere --", `${launcher}`)
  const data = /^npm run belvedere -- (?!shell)/.test(command) ? ` --data "${directory}"` : ""
  return new Promise((done) => {
    execFile(
      "sh",
      ["-c", `${typed}${data} 2>&1`],
      { cwd: ROOT, timeout: COMMAND_TIMEOUT_MS, env: { ...process.env, LC_ALL: "C.UTF-8" } },
      (error, out) => {
        done(error?.killed === true ? `${out}error: the command timed out` : out)
      },
    )
  })
}

function containsLine(output: string, line: string): boolean {
  const pattern = withTestAddresses(line)
    .trim()
    .split("…")
    .map((part) => part.replace(/[.*+?^${}()|[\]\\]/g, "\\$&").replace(/ +/g, " +"))
    .join(".*")
  return new RegExp(`^ *${pattern} *$`, "m").test(output)
}
