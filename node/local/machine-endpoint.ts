// The file admin.json in the directory of a running `belvedere node --nodes`, by which `belvedere watch` finds it.
import { readFileSync, rmSync, writeFileSync } from "node:fs"

/** The admin port of the first node. Serialized as JSON with `pid`; property names are part of the format. */
export interface MachineEndpoint {
  readonly host: string
  readonly port: string
}

/** Keeps the file until this process exits. A full or read-only disk is left for the nodes to report. */
export function publishMachineEndpoint(directory: string, endpoint: MachineEndpoint): void {
  const path = `${directory}/admin.json`
  attempt(() => writeFileSync(path, JSON.stringify({ ...endpoint, pid: process.pid })))
  process.once("exit", () => attempt(() => rmSync(path)))
}

/** Returns null unless the process that wrote the file is alive, because another program may have its port by now. */
export function readMachineEndpoint(directory: string): MachineEndpoint | null {
  return attempt(() => {
    const { host, port, pid } = JSON.parse(readFileSync(`${directory}/admin.json`, "utf8")) as MachineEndpoint & {
      pid: number
    }
    try {
      process.kill(pid, 0)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EPERM") return null
    }
    return { host, port }
  })
}

function attempt<T>(action: () => T): T | null {
  try {
    return action()
  } catch {
    return null
  }
}
