// Runs one node as an operating-system process: starts it, notifies a waiting parent, and drains it on SIGTERM, SIGINT
// or SIGHUP.
import { inspect } from "node:util"
import type { NodeConfig } from "../settings/config.ts"
import { ClusterNode } from "./cluster-node.ts"
import { closeToOtherUsers } from "./private-files.ts"
import { serveRequests } from "../local/node-requests.ts"
import type { NodeIpcMessage, StopRequest } from "../local/local-node.ts"
import { createLog } from "../support/log.ts"
import { withAccessAdvice } from "./access-advice.ts"
import { endOnSignalsAsInit, onStopSignal } from "./stop-signals.ts"
import { refuseOldCluster } from "./refuse-old-cluster.ts"
import { resolvePeers } from "./resolve-peers.ts"
import type { StartConsole } from "../admin/console-host.ts"

/**
 * Resolves once the node serves clients; the process then lives until a signal. Exits with code 1 when it cannot start.
 */
export async function runNodeProcess(given: NodeConfig, startConsole: StartConsole | null): Promise<void> {
  const log = createLog(given.logLevel, (line) => process.stdout.write(line))
  // An uncaught error may have corrupted shared state (runtime/bugs.ts), so exit. Acknowledged writes are in the commit
  // log.
  process.on("uncaughtException", (error) => {
    log.error(`Exception in thread main: ${inspect(error)}`)
    process.exit(1)
  })
  process.on("unhandledRejection", (reason) => {
    log.error(`Unhandled rejection: ${inspect(reason)}`)
    process.exit(1)
  })
  // The parent may exit before this node does. A failed write to its pipe must not end the node.
  process.stdout.on("error", () => undefined)
  for (const warning of given.settingWarnings ?? []) log.warn(warning)
  const restoreSignals = endOnSignalsAsInit()
  try {
    const config = await resolvePeers(given, log)
    await refuseOldCluster(config, log)
    closeToOtherUsers(config, (line) => log.warn(line))
    const node = await ClusterNode.start(config, log, startConsole)
    stopOnSignals(node)
    serveRequests(node)
    restoreSignals()
    process.send?.({ ready: true, dataCenter: node.dataCenter } satisfies NodeIpcMessage)
  } catch (error) {
    log.error(`Exception encountered during startup: ${withAccessAdvice(error as Error, given.dataDirectory)}`)
    if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") log.error(portAdvice(error as { port?: number }, given))
    log.debug((error as Error).stack ?? "")
    process.exit(1)
  }
}

/** Names the option that sets the port which a failed `listen` reports. */
function portAdvice({ port }: { readonly port?: number }, { nativePort, adminPort }: NodeConfig): string {
  const option = port === nativePort ? "--native-port" : port === adminPort ? "--admin-port" : "--listen-port"
  return `Port ${port} is in use. Stop the program that listens on it, or choose another port with ${option}.`
}

function stopOnSignals(node: ClusterNode): void {
  let stopping = false
  const stop = (): void => {
    if (stopping) return
    stopping = true
    node.stop().then(
      () => process.exit(0),
      (error: unknown) => {
        process.stderr.write(`${String(error)}\n`)
        process.exit(1)
      },
    )
  }
  onStopSignal(stop)
  // Only a node of a local cluster has an IPC channel. It stops when its parent exits for any reason.
  process.on("disconnect", stop)
  process.on("message", (message: Partial<StopRequest>) => {
    if (message.stop === true) stop()
  })
}
