// Golden files of cqlsh sessions. A file shows what a user sees in a terminal, with prompts, input and output:
//
//   cqlsh:ks> SELECT *          a prompt and the typed statement, with its continuation lines
//      ... FROM t;
//
//    a | b                      the output of cqlsh, up to the next prompt
//
// Lines before the first prompt are a comment. UPDATE_GOLDENS=1 rewrites the output; commit only changes that you can
// explain. CQLSH_PEER=address runs the sessions against a real Cassandra node at that address, for manual comparison.
// Replication factors are then lowered to 1.
import { readFileSync, writeFileSync } from "node:fs"
import { resolve } from "node:path"
import { expect } from "vitest"
import { interactiveCqlsh } from "./python.ts"

/** The address of a Cassandra node to run the sessions against, or null to use a Belvedere cluster. */
export const PEER = process.env["CQLSH_PEER"] ?? null

const PROMPT = /^cqlsh(?::(?:\w+|"\w+"))?> /
const CONTINUATION_PROMPT = "   ... "

/** Replays testdata/<name>.session through cqlsh and expects the recorded output. */
export async function playSession(name: string, address: string, port: number): Promise<void> {
  const file = resolve(import.meta.dirname, `testdata/${name}.session`)
  const golden = readFileSync(file, "utf8")
  const lines = golden.split("\n")
  const comment = lines.slice(
    0,
    lines.findIndex((line) => PROMPT.test(line)),
  )
  const typed = inputs(lines)
  const peer = (text: string): string =>
    PEER === null ? text : text.replaceAll("'replication_factor': 3", "'replication_factor': 1")
  const output = await interactiveCqlsh(
    PEER ?? address,
    port,
    peer(typed.map((unit) => unit.join("\n") + "\n").join("")),
  )
  const text = [...comment, ...transcript(typed, output.stdout)].join("\n") + "\n"
  if (process.env["UPDATE_GOLDENS"] === "1") writeFileSync(file, text)
  else expect(text).toBe(peer(golden))
}

/** Extracts the typed statements from a session, each as a list of lines. */
function inputs(lines: readonly string[]): string[][] {
  const units: string[][] = []
  for (const line of lines) {
    if (PROMPT.test(line)) units.push([line.replace(PROMPT, "")])
    else if (line.startsWith(CONTINUATION_PROMPT)) units.at(-1)?.push(line.slice(CONTINUATION_PROMPT.length))
  }
  return units
}

/** Interleaves the typed input with the output, because cqlsh prints prompts but does not echo piped input. */
function transcript(typed: readonly (readonly string[])[], output: string): string[] {
  const parts = output.split(/(cqlsh(?::(?:\w+|"\w+"))?> )(?: *\.\.\. )*/).slice(1)
  const lines: string[] = []
  typed.forEach(([first = "", ...rest], index) => {
    const answer = (parts[2 * index + 1] ?? "(no answer)").trimEnd()
    lines.push(
      (parts[2 * index] ?? "") + first,
      ...rest.map((line) => CONTINUATION_PROMPT + line),
      ...(answer === "" ? [] : answer.split("\n").map((line) => line.trimEnd())),
    )
  })
  return lines
}
