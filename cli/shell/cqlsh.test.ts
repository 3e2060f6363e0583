import { spawn } from "node:child_process"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { delimiter, join } from "node:path"
import { afterAll, expect, test } from "vitest"

const folder = mkdtempSync(join(tmpdir(), "belvedere-"))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** A fake cqlsh. Like the real one, it discards the current line on Ctrl-C and continues. */
const SESSION = `#!/bin/sh
[ "$1" = --version ] && exit 0
trap 'echo given up' INT
echo prompt
read line || read line
echo "said $line"
exit 3
`

test("Ctrl-C reaches cqlsh and does not end the launcher", async () => {
  writeFileSync(join(folder, "cqlsh"), SESSION, { mode: 0o755 })
  // The child gets its own process group, like a terminal's foreground job: Ctrl-C signals the whole group.
  const child = spawn(process.execPath, [join(import.meta.dirname, "../../node/launch.mjs"), "cqlsh", "127.0.0.1"], {
    cwd: folder,
    env: { ...process.env, PATH: folder + delimiter + process.env["PATH"] },
    detached: true,
    stdio: ["pipe", "pipe", "inherit"],
  })
  const exit = new Promise((resolve) => child.once("exit", (code, signal) => resolve(signal ?? code)))
  let out = ""
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    out += text
    if (text.includes("prompt")) process.kill(-(child.pid as number), "SIGINT")
    if (text.includes("given up")) child.stdin.write("hello\n")
  })
  expect([await exit, out]).toEqual([3, "prompt\ngiven up\nsaid hello\n"])
})
