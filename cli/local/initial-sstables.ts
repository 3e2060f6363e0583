// `belvedere start --sstables`: imports Cassandra's files once, into a new cluster.
//
// The file DATA/sstables.pending exists from before the first node starts until the import has succeeded, so that the next
// start continues an interrupted import, although the cluster is no longer new. It holds the id of the first load.
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { type LocalCluster, membersIn } from "../../node/local/local-cluster.ts"
import { connectionOptions, detectTls } from "./local-connection.ts"
import type { StartOptions } from "./start-options.ts"

type Printer = (line: string) => void

/** Call this before the nodes of the cluster in `directory` start. Throws if the options are wrong. */
export function prepareSSTables(directory: string, options: StartOptions): void {
  const { sstables, snapshot, schema, requireComplete } = options
  if (sstables === undefined) {
    if ((snapshot ?? schema) !== undefined) throw new Error("--snapshot and --schema require --sstables")
    if (requireComplete === true) throw new Error("--require-complete requires --sstables")
  } else if (membersIn(directory).length === 0) {
    if (!/^s3:/i.test(sstables) && !existsSync(sstables)) throw new Error(`--sstables ${sstables}: no such directory`)
    writeFileSync(pendingPath(directory), "", { flush: true })
  }
}

/** Resolves with false, or rejects, if the import has failed. */
export async function loadSSTables(
  cluster: LocalCluster,
  directory: string,
  options: StartOptions,
  print: Printer,
  printError: Printer,
): Promise<boolean> {
  const { sstables, importFiles } = options
  const isPending = existsSync(pendingPath(directory))
  if (sstables === undefined || importFiles === undefined) {
    if (isPending) printError("This cluster's import has not finished: pass --sstables to continue it.")
    return true
  }
  if (!isPending) {
    print(`The SSTables were not loaded, because the cluster is not new. To start over, delete ${directory}`)
    return true
  }
  print(`Loading ${sstables}`)
  await detectTls(cluster)
  const hosts = cluster.nodes.map(({ address, adminPort }) => ({ host: address, port: String(adminPort) }))
  const isRerun = (id: string): boolean => {
    const first = readFileSync(pendingPath(directory), "utf8")
    if (first === "") writeFileSync(pendingPath(directory), id, { flush: true })
    return first === id
  }
  const isComplete = await importFiles({ connection: connectionOptions(cluster), hosts, print, printError, isRerun })
  if (isComplete) rmSync(pendingPath(directory))
  return isComplete
}

function pendingPath(directory: string): string {
  return join(directory, "sstables.pending")
}
