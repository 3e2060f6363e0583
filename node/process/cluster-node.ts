// Runs a cluster node in this process: wire-node.ts with the real clock, disk, sockets and threads, plus the admin
// port.
import type { Server } from "node:http"
import { RealByteListener, type TlsOptions } from "../../runtime/real/real-byte-listener.ts"
import { RealClock } from "../../runtime/real/real-clock.ts"
import { RealDisk } from "../../runtime/real/real-disk.ts"
import { RealJobs, moduleUrl } from "../../runtime/real/real-jobs.ts"
import { RealRandom } from "../../runtime/real/real-random.ts"
import { createUsearchGraph } from "../../runtime/real/usearch-graph.ts"
import { openStore } from "../../storage/open-store.ts"
import { backgroundThreads } from "../../storage/tables/store-options.ts"
import { startAdminHttp } from "../admin/admin-http.ts"
import { SupersededError } from "../members/self-replacement.ts"
import { AuditLog } from "../security/audit-log.ts"
import type { NodeConfig } from "../settings/config.ts"
import type { FileFault } from "../faults/fault-parser.ts"
import { realNetwork, tlsFiles } from "./real-network.ts"
import { FaultSwitch } from "./fault-switch.ts"
import type { NodeRequests, Removal } from "../local/node-requests.ts"
import type { Log } from "../support/log.ts"
import { findKey, watchNode } from "../admin/node-watch.ts"
import type { NodePorts } from "../ports.ts"
import { EventLoopDelay } from "../metrics/event-loop-delay.ts"
import { nodeMetrics } from "../metrics/node-metrics.ts"
import { operationParts } from "../admin/operation-parts.ts"
import { OPEN, type SecuritySettings } from "../settings/security-settings.ts"
import { NODE_EVENTS, isLoopback, startNode } from "../wiring/start-node.ts"
import { stopNode } from "../wiring/stop-node.ts"
import { type NodeParts, wireNode } from "../wiring/wire-node.ts"
import { machineReport } from "../admin/machine-report.ts"
import type { RunningConsole, StartConsole } from "../admin/console-host.ts"

/**
 * The parts of the node from one start to the next stop. A node that is told to replace its stale data
 * (members/self-replacement.ts) starts twice in one process.
 */
interface Running {
  readonly parts: NodeParts
  readonly admin: Server
  readonly webConsole: RunningConsole | undefined
  readonly delay: EventLoopDelay
}

export class ClusterNode implements NodeRequests {
  readonly #config: NodeConfig
  readonly #log: Log
  readonly #faults: FaultSwitch | null
  readonly #startConsole: StartConsole | null
  #running: Running | null = null
  #stopping: Promise<void> | null = null

  private constructor(config: NodeConfig, log: Log, startConsole: StartConsole | null) {
    this.#startConsole = startConsole
    this.#config = config
    this.#log = log
    this.#faults = config.testing ? new FaultSwitch(config.skipsSyncs === true) : null
    if (config.faults !== undefined) this.#faults?.set(config.faults)
  }

  /**
   * Resolves once clients are served. Throws if the data directory or an address is unusable, or the cluster rejects
   * the node.
   */
  static async start(config: NodeConfig, log: Log, startConsole: StartConsole | null = null): Promise<ClusterNode> {
    const node = new ClusterNode(config, log, startConsole)
    await node.#run()
    return node
  }

  get dataCenter(): string {
    return this.#parts().config.dataCenter
  }

  /** Finishes the requests in flight and then shuts down. Safe to call twice. */
  stop(): Promise<void> {
    return (this.#stopping ??= this.#end())
  }

  async damageFile(fault: FileFault): Promise<string> {
    if (this.#faults === null) throw new Error(`${fault.node} was not started for testing`)
    const { damageFile } = await import("../faults/file-damage.ts")
    const path = await damageFile(this.#parts(), fault)
    this.#log.info(`Fault: ${fault.damage} ${path}`)
    return path
  }

  async removalObstacle(removal: Removal): Promise<string | null> {
    const { removalObstacle } = await import("../admin/removal-obstacle.ts")
    return removalObstacle(this.#parts().metadata.current(), removal)
  }

  async deferSyncs(): Promise<void> {
    this.#parts().syncPolicy.defer()
  }

  async resumeSyncs(): Promise<void> {
    const { syncPolicy, store, changes } = this.#parts()
    await Promise.all([syncPolicy.resume(store), changes.synced()])
  }

  #parts(): NodeParts {
    if (this.#running === null) throw new Error("the node is not running")
    return this.#running.parts
  }

  async #run(): Promise<void> {
    const ports: NodePorts = {
      ...realPorts(this.#config, this.#faults, this.#log),
      ...(await recordingPorts(this.#config, this.#faults, this.#log)),
    }
    const parts = await wireNode(ports, this.#config, this.#log, NODE_EVENTS)
    const delay = new EventLoopDelay(ports.clock)
    const webConsole = await this.#startConsole?.((await import("../admin/console-host.ts")).consoleHost(parts))
    this.#running = { parts, admin: await startAdmin(parts, this.#faults, delay, webConsole), delay, webConsole }
    try {
      await startNode(parts)
    } catch (error) {
      if (!(error instanceof SupersededError)) throw error
      this.#log.warn(error.message)
      await this.#restart()
    }
  }

  async #restart(): Promise<void> {
    const admin = this.#running?.admin
    await this.#end()
    admin?.closeAllConnections()
    if (this.#stopping === null) await this.#run()
  }

  async #end(): Promise<void> {
    const running = this.#running
    if (running === null) return
    this.#running = null
    await stopNode(running.parts)
    running.delay.stop()
    running.webConsole?.stop()
    running.admin.close()
  }
}

/** With --record-requests, returns the port that records around the reply faults. Otherwise nothing is loaded. */
async function recordingPorts(config: NodeConfig, faults: FaultSwitch | null, log: Log): Promise<Partial<NodePorts>> {
  if (faults === null || config.recordsRequests !== true) return {}
  const { recordedHandler } = await import("../recording/request-recorder.ts")
  const { RequestFile } = await import("../recording/request-file.ts")
  const file = new RequestFile(config.dataDirectory, (line) => log.warn(line))
  return { faultyHandler: (parts) => recordedHandler(file, parts, faults.handler) }
}

function clientTls({ clientEncryption: settings }: SecuritySettings, log: Log): TlsOptions | null {
  return settings === null
    ? null
    : {
        files: tlsFiles(settings, log),
        isOptional: settings.isOptional,
        clientCertificates: settings.clientCertificates,
      }
}

/** Returns the real implementations of the node's ports, its interfaces to the outside world (../ports.ts). */
function realPorts(config: NodeConfig, faults: FaultSwitch | null, log: Log): NodePorts {
  const { security = OPEN } = config
  const clock = faults?.clock ?? new RealClock()
  const job = (name: string): URL => moduleUrl(`../../storage/jobs/${name}.ts`, import.meta.url)
  return {
    clock,
    disk: faults?.disk ?? new RealDisk(),
    random: new RealRandom(),
    listener: new RealByteListener(clientTls(security, log)),
    openStore: (parts) => openStore({ ...parts, createVectorGraph: createUsearchGraph }),
    jobs: new RealJobs({
      modules: {
        flush: job("flush"),
        ingest: job("ingest"),
        sort: job("sort"),
        compact: job("compact"),
        verify: job("verify"),
        digest: moduleUrl("../../storage/read/digest-job.ts", import.meta.url),
      },
      workerCount: 1,
      background: { kinds: ["compact", "verify", "digest"], workerCount: backgroundThreads(config.storage) },
    }),
    audit: new AuditLog(`${config.dataDirectory}/audit.log`, security.audit, () => Date.now(), log),
    passwordJobs: new RealJobs({
      modules: { password: moduleUrl("../security/password-job.ts", import.meta.url) },
      workerCount: 1,
    }),
    cpuTimes: () => {
      const [all, main] = [process.cpuUsage(), process.threadCpuUsage()]
      return { processMicros: all.user + all.system, mainThreadMicros: main.user + main.system }
    },
    openNetwork: async ({ hostId, incarnation }, member, dialect, secret) => {
      const network = realNetwork(config, { ...member, dialect, secret, hostId, incarnation }, clock, log)
      faults?.network(network)
      await network.listen()
      return network
    },
    exit: (code) => process.exit(code),
    ...(faults === null ? {} : { faultyHandler: faults.handler, laggingViews: faults.laggingViews }),
  }
}

function startAdmin(
  parts: NodeParts,
  faults: FaultSwitch | null,
  { histogram: eventLoopDelay }: EventLoopDelay,
  webConsole: RunningConsole | undefined,
): Promise<Server> {
  const { config, log, secret } = parts
  return startAdminHttp(
    config.adminAddress,
    config.adminPort,
    {
      ready: () => parts.isReady && parts.isBinaryOpen && !parts.mover.departure.isImminent,
      secret,
      isOpen: config.testing || isLoopback(config.adminAddress),
      hostNames: config.hostNames,
      serveConsole: webConsole?.serveOnAdminPort,
      health: () => health(parts),
      testing:
        faults === null
          ? null
          : {
              setFaults: (text) => faults.set(text),
              applyFaultQuery: (query) => faults.applyQuery(query),
              watch: () => watchNode(parts),
              findKey: (table, key) => findKey(parts, table, key),
              serveConsoleRead: async (request, response) =>
                (await import("../admin/console-http.ts")).serveConsoleRead(parts, request, response),
              dataDirectory: config.dataDirectory,
            },
      hostId: () => parts.identity.hostId,
      machine: { address: config.adminAddress, report: (isWatched) => machineReport(parts, isWatched) },
      operations: operationParts(parts),
      control: async (...request) => (await import("../admin/controls.ts")).runControl(parts, ...request),
      metrics: () =>
        nodeMetrics({
          system: parts.system,
          errors: parts.protocol.errors,
          connections: parts.protocol.connectionCount,
          eventLoopDelay,
          unexpectedExceptions: parts.bugs.count,
          pendingHintBytes: pendingHintBytes(parts),
          phi: (node) => parts.heartbeats.phi(node),
          heldTombstones: parts.purging.held.report(),
          deadData: parts.purging.deadData.report(),
          incomplete: parts.damage.own(),
          refusedDelayedWrites: parts.purging.delayedWrites.refused,
          skewMs: (node) => parts.clockSkew.skewMs(node),
          absentSeconds: (node) => parts.heartbeats.downSeconds(node),
          ailmentOf: (node) => parts.heartbeats.ailmentOf(node),
        }),
    },
    log,
  )
}

function pendingHintBytes({ metadata, hints }: NodeParts): number {
  return [...metadata.current().nodes.keys()].reduce((sum, node) => sum + hints.pendingBytes(node), 0)
}

function health(parts: NodeParts): Record<string, unknown> {
  const snapshot = parts.metadata.current()
  const nodes = [...snapshot.nodes.keys()]
  return {
    ready: parts.isReady,
    stoppedBy: parts.failures.stoppedBy ?? parts.admission.rejection?.reason ?? null,
    canStore: parts.storeHealth.canStore,
    lateness: parts.healthReports.lateTurns.worst,
    incomplete: parts.damage.own(),
    node: parts.self,
    hostId: parts.identity.hostId,
    clusterName: snapshot.clusterName,
    dialect: parts.dialectAgreement.name,
    clusterId: parts.metadata.state().clusterId,
    epoch: snapshot.epoch,
    up: nodes.filter((node) => parts.heartbeats.isAlive(node)),
    down: nodes.filter((node) => !parts.heartbeats.isAlive(node)),
    pendingViewUpdates: parts.views.pending,
    pendingHintBytes: pendingHintBytes(parts),
    clients: parts.protocol.connectionCount,
    unexpectedExceptions: parts.bugs.count,
  }
}
