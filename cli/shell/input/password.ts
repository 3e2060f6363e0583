import { openSync } from "node:fs"
import { ReadStream } from "node:tty"
import type { LineSource } from "./line-source.ts"
import { Terminal } from "./terminal.ts"

export const PASSWORD_PROMPT = "Password: "

/**
 * Asks for a password on the process's terminal, even if standard input is a script. Without a terminal, it is the next
 * line of `stdin`. Rejects with InterruptError on Ctrl-C.
 */
export async function askPassword(stdin: LineSource): Promise<string> {
  const input = process.stdin.isTTY ? process.stdin : openControllingTerminal()
  if (input === null) {
    process.stderr.write(`${PASSWORD_PROMPT}\n`)
    return (await stdin.read("")) ?? ""
  }
  const terminal = new Terminal({
    input,
    output: process.stderr,
    history: [],
    complete: async () => [[], ""],
    onInterrupt: () => undefined,
  })
  try {
    return (await terminal.readSecret(PASSWORD_PROMPT)) ?? ""
  } finally {
    terminal.close()
    if (input !== process.stdin) input.destroy()
  }
}

function openControllingTerminal(): ReadStream | null {
  try {
    return new ReadStream(openSync("/dev/tty", "r"))
  } catch {
    return null
  }
}
