// Helpers for tests that install the package as a user does.
import { type ChildProcess, execFile } from "node:child_process"
import { delimiter, dirname } from "node:path"
import { promisify } from "node:util"
import { Client } from "cassandra-driver"

export const ROOT = dirname(dirname(import.meta.dirname))
/** PATH without this checkout's node_modules/.bin, which npm and vitest put at its front. */
export const MACHINE_PATH = (process.env["PATH"] ?? "")
  .split(delimiter)
  .filter((entry) => !entry.includes("node_modules"))
  .join(delimiter)
export const MACHINE_ENV: NodeJS.ProcessEnv = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith("npm_") && name !== "INIT_CWD"),
  ),
  PATH: MACHINE_PATH,
  // By default, npm waits five minutes for a stalled download before it retries, which leaves a test no time.
  npm_config_fetch_timeout: "60000",
  npm_config_fetch_retries: "4",
  npm_config_fetch_retry_maxtimeout: "10000",
}

/** Runs a program that is installed on the machine, and resolves with its standard output. */
export async function runOnMachine(cwd: string, program: string, ...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd, env: MACHINE_ENV, timeout: 600_000 })).stdout
}

export function npm(cwd: string, ...args: readonly string[]): Promise<string> {
  return runOnMachine(cwd, "npm", ...args)
}

export function exitOf(child: ChildProcess): Promise<number | null> {
  return new Promise((resolve) =>
    child.exitCode === null && child.signalCode === null ? child.once("exit", resolve) : resolve(child.exitCode),
  )
}

/** Resolves with the match once the process's output matches `pattern`. */
export function printed(child: ChildProcess, pattern: RegExp): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = ""
    child.stdout?.setEncoding("utf8").on("data", (piece: string) => {
      text += piece
      const match = pattern.exec(text)
      if (match !== null) resolve(match[0])
    })
    child.once("error", reject)
    child.once("exit", (code) => reject(new Error(`ended with code ${code}:\n${text}`)))
  })
}

export async function withClient<T>(contactPoint: string, work: (client: Client) => Promise<T>): Promise<T> {
  const client = new Client({ contactPoints: [contactPoint], localDataCenter: "datacenter1" })
  try {
    await client.connect()
    return await work(client)
  } finally {
    await client.shutdown()
  }
}
