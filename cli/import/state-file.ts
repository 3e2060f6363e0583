// The file from which an interrupted import resumes. It is JSON with the layout of `State`, whose property names are
// part of the format.
//
// The file is replaced atomically, and a position is saved only after the target has acknowledged every row before it.
// A lock keeps a second import from using the same file, since two imports would both add to the same counters.
import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, writeFileSync } from "node:fs"
import type { DiskLock } from "../../runtime/disk.ts"
import { takeLockFile } from "../../runtime/real/lock-file.ts"

export interface TableState {
  /** Identifies the two tables and the scan. A position is valid only while this stays the same. */
  readonly identity: string
  /** The primary key of the last row that was copied, with each column in Base64. */
  readonly lastKey?: readonly string[]
  /** The source's paging state in Base64, which a file may hold in place of `lastKey`. Otherwise it is null. */
  readonly position: string | null
  readonly rows: number
  readonly isComplete: boolean
}

/** The host ids of both clusters. A cluster counts as the same while it has any of its recorded nodes. */
export interface Clusters {
  readonly source: readonly string[]
  readonly target: readonly string[]
}

interface State extends Clusters {
  readonly version: typeof VERSION
  readonly startedAtSeconds: number
  /** The state of each table, keyed by qualified name. A table is listed before its first row is written. */
  readonly tables: Record<string, TableState>
}

const VERSION = 1

export function isSameCluster(a: readonly string[], b: readonly string[]): boolean {
  return a.some((hostId) => b.includes(hostId))
}

export class StateFile {
  readonly #path: string
  readonly #lock: DiskLock
  readonly #state: State

  /** Locks and reads the file. With `shouldRestart`, its content is ignored. */
  constructor(path: string, clusters: Clusters, nowSeconds: number, shouldRestart: boolean) {
    this.#path = path
    try {
      this.#lock = takeLockFile(`${path}.lock`)
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException
      throw new Error(code === "EBUSY" ? `Another import is using ${path}` : `Cannot write ${path}: ${message}`)
    }
    try {
      const saved = existsSync(path) ? readState(path) : null
      const resumed = saved === null || shouldRestart ? null : resumable(saved, clusters, path)
      this.#state = { version: VERSION, startedAtSeconds: nowSeconds, tables: {}, ...resumed, ...clusters }
    } catch (error) {
      this.close()
      throw error
    }
  }

  get startedAtMicros(): bigint {
    return BigInt(this.#state.startedAtSeconds) * 1_000_000n
  }

  table(name: string): TableState | undefined {
    return this.#state.tables[name]
  }

  save(name: string, table: TableState): void {
    this.#state.tables[name] = table
    const draft = `${this.#path}.tmp`
    const file = openSync(draft, "w", 0o600)
    try {
      writeFileSync(file, `${JSON.stringify(this.#state, null, 2)}\n`)
      fsyncSync(file)
    } finally {
      closeSync(file)
    }
    renameSync(draft, this.#path)
  }

  close(): void {
    this.#lock.release()
  }
}

function readState(path: string): State {
  try {
    const state = JSON.parse(readFileSync(path, "utf8")) as State
    const isTable = ({ rows, position, lastKey = [] }: TableState): boolean =>
      Number.isInteger(rows) &&
      (position === null || typeof position === "string") &&
      lastKey.every((value) => typeof value === "string")
    const hasClusters = Array.isArray(state.source) && Array.isArray(state.target)
    // oxlint-disable-next-line typescript/no-unnecessary-condition -- The file may hold anything.
    const hasHeader = state.version === VERSION && Number.isInteger(state.startedAtSeconds) && hasClusters
    if (hasHeader && Object.values(state.tables).every(isTable)) return state
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof TypeError)) throw error
  }
  throw new Error(`${path} is not the state file of an import. Remove it, or name another file with --state`)
}

/** Returns null for the state of a finished import between other clusters, which may be overwritten. */
function resumable(state: State, { source, target }: Clusters, path: string): State | null {
  if (isSameCluster(state.source, source) && isSameCluster(state.target, target)) return state
  if (Object.values(state.tables).every(({ isComplete }) => isComplete)) return null
  throw new Error(
    `${path} belongs to an unfinished import between other clusters. Name another file with --state, or use --restart`,
  )
}
