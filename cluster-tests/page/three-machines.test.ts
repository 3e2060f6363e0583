// Each machine of the tutorial is a directory and a loopback address. `poweroff` kills its process group.
import { spawn } from "node:child_process"
import { once } from "node:events"
import { cpSync, existsSync, mkdirSync } from "node:fs"
import { expect, onTestFailed, onTestFinished, test } from "vitest"
import { temporaryDirectory } from "../processes/launcher.ts"
import { forTest, runStep, stepsOf } from "./typed-document.ts"

test("every command prints what docs/guides/three-machines.md shows", async () => {
  const { path, remove } = temporaryDirectory()
  onTestFinished(remove)
  mkdirSync(`${path}/machine1`)
  const machines = new Map<string, ReturnType<typeof startMachine>>()
  let variables = ""
  for (const { prompt, command, lines } of stepsOf("docs/guides/three-machines.md")) {
    const cwd = `${path}/${prompt}`
    if (!existsSync(cwd)) cpSync(`${path}/machine1/secrets`, `${cwd}/secrets`, { recursive: true })
    if (command.startsWith("export ")) variables += `${command}; `
    else if (command.includes("poweroff")) await machines.get(prompt)!.kill()
    else if (command.startsWith("belvedere node ")) machines.set(prompt, startMachine(variables + command, cwd))
    else {
      for (const { log } of machines.values())
        await expect.poll(log, { timeout: 180_000 }).toContain("Startup complete")
      await runStep({ prompt, command: variables + command, lines }, cwd)
    }
  }
  expect(machines.size).toBe(4)
})

function startMachine(command: string, cwd: string) {
  const child = spawn("sh", ["-c", `exec 2>&1; ${forTest(command)}`], { cwd, detached: true })
  let log = ""
  child.stdout.on("data", (text) => (log += text))
  onTestFailed(() => console.log(`${cwd}\n${log}`))
  const closed = once(child, "close")
  const kill = async () => {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, "SIGKILL")
    await closed
  }
  onTestFinished(kill)
  return { kill, log: () => log }
}
