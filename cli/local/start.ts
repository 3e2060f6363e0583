// `npm start`: runs a local cluster in the foreground, and loads the sample data set unless --empty or --init is given.
//
// This process supervises the nodes. It reports a node that exits, but does not restart it; other terminals control the
// nodes through local-control.ts. It keeps running even when no node does, because the user may have stopped all nodes
// in order to start them again.
//
// Ctrl-C, SIGTERM and SIGHUP drain and stop the cluster. With --exit-on-node-failure, so does a node that exits without
// having been stopped or killed by a command. With --shell, so does leaving the shell.
//
// The nodes are children of this process, so it sees their output and exit status, and they end when it does. Detached
// nodes with pid files are easily forgotten, and the nodes' admin ports could not start a node that is down. Restarting
// a crashed node would hide the cause.
import { mkdirSync } from "node:fs"
import { devNull } from "node:os"
import { resolve } from "node:path"
import { takeLockFile } from "../../runtime/real/lock-file.ts"
import { Journal } from "./journal.ts"
import { LocalCluster, isNew, membersIn } from "../../node/local/local-cluster.ts"
import { serveControl } from "./local-control.ts"
import { type LocalNode, type NodeEnd, endText } from "../../node/local/local-node.ts"
import { type Layout, resolveLayout } from "../../node/members/local-layout.ts"
import { onStopSignal } from "../../node/process/stop-signals.ts"
import { clusterCommandText } from "./command-text.ts"
import { InitScripts, hasPendingScripts } from "./init-scripts.ts"
import { loadSSTables, prepareSSTables } from "./initial-sstables.ts"
import { connectionOptions, detectTls } from "./local-connection.ts"
import { portAdvice } from "./port-advice.ts"
import { argumentsWithDialect } from "./start-dialect.ts"
import type { StartOptions } from "./start-options.ts"

/** The number of log lines kept for `belvedere cluster logs`, across all nodes. */
const LOG_LINES = 2000
const EVENTS = 500
const UNFINISHED_SCRIPTS = "This cluster's --init scripts have not finished: pass --init to continue them."

type Printer = (line: string) => void

interface Run {
  readonly cluster: LocalCluster
  readonly directory: string
  readonly options: StartOptions
  readonly scripts: InitScripts | null
  readonly print: Printer
  readonly printError: Printer
  /** True once the first attempt to start every node has finished. */
  isInitialStartDone: boolean
  /** Stops all nodes and makes `start` return 1. */
  fail(): void
}

/**
 * Runs the cluster until it is stopped, and resolves with the process's exit code. The code is 1 if nothing could be
 * started, if an --init script failed, or if a node failure stopped the cluster under --exit-on-node-failure. If the
 * shell ends the cluster, the code is the shell's.
 */
export async function start(options: StartOptions): Promise<number> {
  // Keep the cluster running if the reader of its output has closed the pipe.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined)
  if (options.temporary !== true) return runCluster(options)
  return (await import("./start-temporary.ts")).startTemporary(options, runCluster)
}

async function runCluster(options: StartOptions, stopRequest?: Promise<unknown>): Promise<number> {
  const printError: Printer = (line) => process.stderr.write(line + "\n")
  const print: Printer = options.json ? () => undefined : (line) => process.stdout.write(line + "\n")
  const directory = resolve(options.data)
  const lock = lockDirectory(directory, printError)
  if (lock === null) return 1
  const prepared = prepareDirectory(directory, options, printError)
  if (prepared === null) {
    lock.release()
    return 1
  }
  const { layout, scripts } = prepared
  const logs = new Journal(LOG_LINES)
  const events = new Journal(EVENTS)
  const cluster = await LocalCluster.create({
    ...options,
    layout,
    nodeArguments: await argumentsWithDialect(directory, options, print),
    directory,
    // Print the errors of running nodes, which the user would otherwise not see. The errors of a node that fails to
    // start are printed with its last lines by reportEnd.
    output: (node, line) => {
      logs.add(`node${node}`, line)
      const event = eventOf(line, cluster)
      if (event !== null) events.add(`node${node}`, event)
      if (options.verbose || (line.startsWith("ERROR") && cluster.node(node).state === "running"))
        printError(`node${node} ${line}`)
    },
    onEnd: (node, end) => {
      events.add(node.name, `exited unexpectedly (${end.signal ?? `code ${end.code}`})`)
      reportEnd(run, node, end)
    },
  })
  const stopping = new AbortController()
  const { promise: stopped, resolve: setExitCode } = Promise.withResolvers<number>()
  const stop = (exitCode: number): void => {
    stopping.abort()
    // Ctrl-C also reaches the nodes, and their exits must not be reported as unexpected.
    cluster.retire()
    setExitCode(exitCode)
  }
  const fail = (): void => stop(1)
  const run: Run = { cluster, directory, options, scripts, print, printError, isInitialStartDone: false, fail }
  onStopSignal(
    () => stop(0),
    () => void Promise.all(cluster.nodes.map((node) => node.kill())),
  )
  void stopRequest?.then(() => stop(0))
  const control = await serveControl({ cluster, directory, logs, events, print })
  try {
    print(`Starting ${options.nodes} node${options.nodes === 1 ? "" : "s"}; data in ${directory}`)
    const outcome = await Promise.race([stopped, bringUp(run, stopping.signal)])
    if (outcome === "failed") return 1
    if (options.shell === true && !stopping.signal.aborted) void openShell(run).then(stop)
    const exitCode = await stopped
    if (scripts !== null && hasPendingScripts(directory)) printError(UNFINISHED_SCRIPTS)
    print("Draining and stopping all nodes")
    return exitCode
  } finally {
    control.close()
    await cluster.stop()
    lock.release()
  }
}

/** Returns the cluster event for a node's log line (a peer marked up or down, or an error), or null for other lines. */
function eventOf(line: string, { nodes }: LocalCluster): string | null {
  const [, level, text = ""] = /^(\w+) +\[.*?\] \S+ \S+ - (.*)$/.exec(line) ?? []
  const [, place, seen = ""] = /^(\S+) is now (UP|DOWN)$/.exec(text) ?? []
  if (place !== undefined)
    return `marks ${nodes.find(({ address, listenPort }) => place === `${address}:${listenPort}`)?.name ?? place} as ${seen.toLowerCase()}`
  return level === "ERROR" ? text.slice(0, 200) : null
}

/** Creates the data directory if necessary and locks it. If that fails, prints the reason and returns null. */
function lockDirectory(directory: string, printError: Printer): ReturnType<typeof takeLockFile> | null {
  try {
    mkdirSync(directory, { recursive: true })
    return takeLockFile(`${directory}/cluster.lock`)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === undefined) throw error
    if (code === "EBUSY")
      printError(`A cluster is already running in ${directory}: ${clusterCommandText("status", directory)}`)
    else printError(`The data directory cannot be used: ${message}`)
    return null
  }
}

/** Records the layout and the pending scripts in the data directory. If that fails, prints the reason and returns null. */
function prepareDirectory(
  directory: string,
  options: StartOptions,
  printError: Printer,
): { layout: Layout; scripts: InitScripts | null } | null {
  try {
    prepareSSTables(directory, options)
    const scripts = options.init === undefined ? null : new InitScripts(options.init, directory)
    return { scripts, layout: resolveLayout(directory, options, membersIn(directory).length === 0) }
  } catch (error) {
    printError((error as Error).message)
    return null
  }
}

/** Starts the nodes and loads the data set. Prints nothing further once `stopping` is aborted. */
async function bringUp(run: Run, stopping: AbortSignal): Promise<"up" | "failed"> {
  const { cluster, directory, options, printError } = run
  // In a new cluster, the other nodes cannot join without node1. Whether the cluster is new is judged by their data
  // alone, because an earlier, failed start may have left data on node1 only.
  const needFirst = isNew(cluster.nodes.slice(1))
  const needsSample = usesSample(run) && isNew(cluster.nodes)
  await Promise.all([startNodes(cluster, needFirst, printError), needsSample && preloadSample()])
  if (stopping.aborted) return "up"
  const stopped = cluster.nodes.filter(({ state }) => state === "stopped")
  const advice = await portAdvice(cluster, options)
  if (advice !== null) printError(advice)
  if (stopped.length === cluster.nodes.length) {
    printError(
      `No node could be started.${needFirst && cluster.nodes.length > 1 ? " A new cluster cannot start without node1." : ""}`,
    )
    return "failed"
  }
  run.isInitialStartDone = true
  if (stopped.length > 0) printError(restartHint(run, stopped))
  const members = membersIn(directory).length
  if (members > options.nodes)
    printError(`${directory} has the data of ${members} nodes: --nodes ${members} starts them all.`)
  const isLoaded = await loadData(run, stopping)
  // oxlint-disable-next-line typescript/no-unnecessary-condition -- It changes during an await.
  if (stopping.aborted) return "up"
  if (!isLoaded) return "failed"
  announce(run)
  return "up"
}

/** Says that the cluster is ready, or names the nodes that are not. */
function announce(run: Run): void {
  const { cluster, options, print } = run
  if (options.json) return void process.stdout.write(JSON.stringify(describe(run)) + "\n")
  const running = cluster.nodes.filter(({ state }) => state === "running")
  const others = cluster.nodes.filter((node) => !running.includes(node))
  const end = `${options.shell === true ? "Leaving the shell" : "Ctrl-C"} stops it.`
  print(
    others.length === 0
      ? `Cluster is ready: ${contactPoints(cluster).join(", ")} (started in ${process.uptime().toFixed(1)} s). ${end}`
      : `Cluster is incomplete: ${others.map(({ name, state }) => `${name} is ${state}`).join(", ")}. ${end}`,
  )
  const [first] = running
  if (first !== undefined) print(`Watch it and inject faults: http://${first.address}:${first.adminPort}/`)
}

function usesSample({ options, scripts }: Run): boolean {
  return !options.empty && options.sstables === undefined && scripts === null
}

/** Fills the module cache while this process would otherwise wait for the nodes. `loadData` reports a failure. */
function preloadSample(): Promise<unknown> {
  return Promise.allSettled([import("./main-job.ts"), import("./atlas.ts").then(({ readCities }) => readCities())])
}

/** Loads --sstables and runs --init, and resolves with false if either fails. Without them, loads the sample data set. */
async function loadData(run: Run, stopping: AbortSignal): Promise<boolean> {
  const { cluster, directory, options, scripts, print } = run
  const printError: Printer = (line) => void (stopping.aborted || run.printError(line))
  const hasBar = process.stdout.isTTY && !options.json
  try {
    if (!(await loadSSTables(cluster, directory, options, print, printError))) return false
    if (scripts !== null) {
      if (!(await scripts.run(cluster, { print, printError }))) return false
      await (await import("./view-builds.ts")).waitForViewBuilds(cluster, print, hasBar)
      return true
    }
    if (hasPendingScripts(directory)) printError(UNFINISHED_SCRIPTS)
    if (usesSample(run)) await (await import("./main-job.ts")).runMainJob(cluster, print, hasBar)
    return true
  } catch (error) {
    printError(`The data set is not complete: ${(error as Error).message}`)
    return scripts === null && options.sstables === undefined
  }
}

/** Resolves with the shell's exit code. The user's cqlshrc is not read, because it may describe another cluster. */
async function openShell({ cluster, printError }: Run): Promise<number> {
  try {
    await detectTls(cluster)
    const { host, port, credentials, tls } = connectionOptions(cluster)
    const { runShell } = await import("../shell/shell.ts")
    return await runShell(["--cqlshrc", devNull, host, String(port)], credentials, tls)
  } catch (error) {
    printError((error as Error).message)
    return 1
  }
}

/** Resolves when every node accepts clients or has failed to start. Nodes that exit are reported by reportEnd. */
async function startNodes(cluster: LocalCluster, needFirst: boolean, printError: Printer): Promise<void> {
  const [first] = cluster.nodes
  await Promise.all(
    cluster.nodes.map((node) =>
      node.start().catch(async (error: unknown) => {
        if (node.state !== "stopped") printError((error as Error).message)
        // Node1 creates a new cluster, so without it the other nodes would wait forever.
        else if (node === first && needFirst) await cluster.stop()
      }),
    ),
  )
}

function reportEnd(run: Run, node: LocalNode, end: NodeEnd): void {
  const { cluster, printError } = run
  printError(`${node.name} exited unexpectedly${endText(end)}`)
  if (run.options.exitOnNodeFailure === true) {
    printError("Stopping the other nodes (--exit-on-node-failure)")
    return run.fail()
  }
  // During the initial start, do not suggest restarting the node: the whole cluster may be about to exit.
  if (!run.isInitialStartDone) return
  printError(restartHint(run, [node]))
  if (cluster.nodes.every(({ state }) => state === "stopped"))
    printError("No node is running now. Ctrl-C stops the cluster.")
}

function restartHint({ directory }: Run, nodes: readonly LocalNode[]): string {
  return `Start ${nodes.length === 1 ? "it" : "them"} again with: ${clusterCommandText(`start ${nodes.map(({ name }) => name).join(" ")}`, directory)}`
}

export function contactPoints(cluster: LocalCluster): string[] {
  return cluster.nodes.map((node) => `${node.address}:${node.nativePort}`)
}

function describe({ cluster, directory }: Run): Record<string, unknown> {
  return {
    contactPoints: contactPoints(cluster),
    dataDirectory: directory,
    nodes: cluster.nodes.map((node) => ({
      node: node.node,
      state: node.state,
      address: node.address,
      nativePort: node.nativePort,
      admin: `http://${node.address}:${node.adminPort}`,
      dataDirectory: node.dataDirectory,
      pid: node.process?.pid ?? null,
    })),
  }
}
