// The file admin.json in the directory of a running `belvedere node --nodes`, by which `belvedere watch` finds it.
import { readFileSync, rmSync, writeFileSync } from "node:fs"
import { processIdentity, takeLockFile } from "../../runtime/real/lock-file.ts"

/** Serialized as JSON with Writer; property names are part of the format. */
export interface MachineEndpoint {
  readonly host: string
  /** The admin port of each node. */
  readonly ports: readonly number[]
}

interface Writer {
  readonly pid: number
  readonly identity: string
}

/**
 * Keeps the file until this process exits. A full or read-only disk, or a directory that is in use, is left for the nodes
 * to report.
 */
export function publishMachineEndpoint(directory: string, endpoint: MachineEndpoint): void {
  const [path, { pid }] = [`${directory}/admin.json`, process]
  attempt(() => {
    // A second start, which is bound to fail, must not replace or remove the file.
    const lock = takeLockFile(`${directory}/admin.lock`)
    process.once("exit", () =>
      attempt(() => {
        rmSync(path, { force: true })
        lock.release()
      }),
    )
    writeFileSync(path, JSON.stringify({ ...endpoint, pid, identity: processIdentity(pid) }))
  })
}

/** Returns null unless the process that wrote the file runs here, because another program may have its ports otherwise. */
export function readMachineEndpoint(directory: string): MachineEndpoint | null {
  return attempt(() => {
    const { host, ports, pid, identity } = JSON.parse(
      readFileSync(`${directory}/admin.json`, "utf8"),
    ) as MachineEndpoint & Writer
    return processIdentity(pid) === identity ? { host, ports } : null
  })
}

function attempt<T>(action: () => T): T | null {
  try {
    return action()
  } catch {
    return null
  }
}
