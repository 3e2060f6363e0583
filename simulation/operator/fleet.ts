// The machines of the simulated cluster of the operator workload (run-operator.ts), with their processes, disks, clocks
// and links. The fleet only executes commands and records how each start ended. supervisor.ts decides what to do about
// a node that the cluster rejects.
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import { OPERATIONS } from "../../node/admin/operations.ts"
import type { Rejection } from "../../node/members/admission.ts"
import { operationParts } from "../../node/admin/operation-parts.ts"
import { RECOVERY_CONTROLS } from "../../node/admin/recovery-controls.ts"
import { RESTORE_CONTROLS } from "../../node/admin/restore-controls.ts"
import type { NodePorts, NodeStore } from "../../node/ports.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import type { NodeParts } from "../../node/wiring/wire-node.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import { LANE } from "../../runtime/network.ts"
import { assert, Buffer } from "../../runtime/pure.ts"
import type { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import type { SimulatedDisk } from "../../runtime/simulated/simulated-disk.ts"
import type { SimulatedProcess } from "../../runtime/simulated/simulation.ts"
import { SimulatedCluster } from "../cluster/cluster.ts"
import type { Plan } from "./plan.ts"
import { SMALL_SHARDS, drawSizes } from "../cluster/shrunken-sizes.ts"

/** The commit log segment size. It is small so that a full disk soon rejects writes and a disk copy is cheap. */
export const SEGMENT_BYTES = 16 << 10

/** Small enough for `Traffic.writeBulk` to fill. */
const CDC_SPACE_BYTES = 4 * SEGMENT_BYTES

export class Machine {
  readonly id: number
  readonly name: string
  readonly address: string
  readonly dataCenter: string
  readonly rack: string
  /** Whether a process should run on it. */
  isOn = true
  isCutOff = false
  clockErrorMs = 0
  /** The host id of the last process, or "" if the disk is empty. */
  hostId = ""
  /** Configuration overrides for the next start. */
  options: Partial<NodeConfig> = {}
  /** Why the last process exited without being killed. The supervisor clears this once it has handled it. */
  startError: Error | null = null
  /** The clock of the running process, or null if no process is running. */
  clock: SimulatedClock | null = null
  /** The store of the running process, once it is open. A joining node has one long before it serves. */
  store: NodeStore | null = null
  /** Callbacks that run when the process ends, to abandon the requests that it will never respond to. */
  readonly onEnd = new Set<() => void>()

  constructor(id: number, dataCenter: string, rack: string) {
    this.id = id
    this.name = `node${id}`
    this.address = `10.0.0.${id}`
    this.dataCenter = dataCenter
    this.rack = rack
  }
}

export interface FleetEvents {
  logged(actor: string, line: string): void
  /** Called with an error that indicates a bug in a node. */
  failed(error: unknown): void
  /** Called when a node that has started applies a change of the metadata. */
  applied(snapshot: Snapshot): void
  /** Wraps the port through which a process of the machine opens its store. */
  watchStore(machine: Machine, open: NodePorts["openStore"]): NodePorts["openStore"]
}

export class Fleet {
  readonly cluster: SimulatedCluster
  /** The machines that are, or are meant to become, cluster members. */
  readonly machines: Machine[] = []
  /** While set, all messages of the bulk lane are lost, so that no stream or repair can finish. */
  holdsStreams = false
  readonly #plan: Plan
  readonly #events: FleetEvents
  readonly #all: Machine[] = []
  #newest: NodeParts["metadata"] | null = null
  #isolatedDataCenter: string | null = null

  constructor(plan: Plan, events: FleetEvents) {
    this.#plan = plan
    this.#events = events
    this.cluster = new SimulatedCluster({
      seed: plan.seed,
      nodes: plan.nodes,
      sizes: drawSizes(plan.seed, plan.seed % 2 === 0 ? "mixed" : "production", SMALL_SHARDS),
      metadataLagMs: 20,
      obligationChecksPerEvent: 1,
      storeOptions: {
        commitlogSegmentBytes: SEGMENT_BYTES,
        // A node notices only the loss of synced records. Losing the others is a power failure.
        ...(plan.damageKinds.includes("lost-log") ? { commitlogSync: "batch" } : {}),
        ...plan.storeOptions,
      },
      warned: (id, line) => events.logged(`node${id}`, line),
      configure: (id) => this.#configOf(this.#machine(id)),
      ports: (ports, process) => this.#portsOf(ports, process),
    })
  }

  /** The machines whose node has started and accepts clients. */
  get serving(): Machine[] {
    return this.machines.filter(({ id }) => this.cluster.isRunning(id) && this.cluster.node(id).parts.isReady)
  }

  /**
   * The schema and membership metadata of the serving node with the highest epoch, that is, the most recent. If no node
   * is serving, this returns the previous result.
   */
  get metadata(): NodeParts["metadata"] {
    const all = this.serving.map((machine) => this.partsOf(machine).metadata)
    this.#newest = all.toSorted((a, b) => b.current().epoch - a.current().epoch)[0] ?? this.#newest
    assert(this.#newest !== null, "a node has served")
    return this.#newest
  }
  get snapshot(): Snapshot {
    return this.metadata.current()
  }

  /** Returns why the peers reject a node that has already started, or null if they accept it. */
  rejectionOf(machine: Machine): Rejection | null {
    return this.cluster.isRunning(machine.id) ? this.partsOf(machine).admission.rejection : null
  }

  partsOf({ id }: Machine): NodeParts {
    return this.cluster.node(id).parts
  }
  diskOf({ id }: Machine): SimulatedDisk {
    return this.cluster.simulation.disk(id)
  }

  /** Adds a machine with an empty disk, without starting it. */
  add(dataCenter: string, rack?: string): Machine {
    const place = this.machines.filter((machine) => machine.dataCenter === dataCenter).length
    const machine = new Machine(this.#all.length + 1, dataCenter, rack ?? `rack${(place % this.#plan.racks) + 1}`)
    this.#all.push(machine)
    this.machines.push(machine)
    this.#updateLinks(machine)
    return machine
  }

  /** Adds a machine that is placed like `original`, but is not meant to become a member. */
  addOutsider({ dataCenter, rack }: Machine): Machine {
    const machine = new Machine(this.#all.length + 1, dataCenter, rack)
    this.#all.push(machine)
    return machine
  }

  /** Starts all machines, and waits until they form a new cluster. REQUIRES: their disks are empty. */
  async formCluster(): Promise<void> {
    const { machines, cluster } = this
    cluster.forgetMetadata()
    for (const machine of machines) {
      machine.options = { begin: machine === machines[0] }
      this.start(machine)
    }
    const isUp = (): boolean => this.serving.length === machines.length && this.snapshot.nodes.size === machines.length
    while (!isUp() || !cluster.isStable) await cluster.simulation.clock.sleep(20)
  }

  /** Switches the machine off permanently. */
  retire(machine: Machine): void {
    this.kill(machine)
    machine.isOn = false
    if (this.machines.includes(machine)) this.machines.splice(this.machines.indexOf(machine), 1)
  }

  /** Starts a process on the machine without waiting for it. Does nothing if one is already running. */
  start(machine: Machine): void {
    machine.isOn = true
    if (machine.clock !== null) return
    const started = this.cluster.startNode(machine.id)
    const { clock } = machine
    started.then(
      () => {
        if (machine.clock === clock) {
          machine.options = {}
          this.partsOf(machine).metadata.subscribe((snapshot) => this.#events.applied(snapshot))
          // oxlint-disable-next-line typescript/no-unnecessary-condition -- The machine may have stopped since.
        } else if (machine.clock === null) this.cluster.kill(machine.id)
      },
      (error: unknown) => {
        if (machine.clock !== clock) return
        if (kindOfError(error) !== "expected") return this.#events.failed(error)
        this.#events.logged(machine.name, `does not start: ${String(error)}`)
        this.kill(machine)
        machine.startError = error as Error
      },
    )
  }

  kill(machine: Machine, how: "kill" | "powerLoss" = "kill"): void {
    if (machine.clock === null) return
    this.checkForBugs()
    machine.clock = null
    machine.store = null
    this.cluster[how](machine.id)
    for (const ended of machine.onEnd) ended()
    machine.onEnd.clear()
  }

  /** Erases the machine's disk. REQUIRES: no process is running on it. */
  wipe(machine: Machine): void {
    this.diskOf(machine).capacityBytes = null
    this.diskOf(machine).removeTree(machine.name)
    Object.assign(machine, { hostId: "", options: {}, startError: null })
  }

  setCutOff(machine: Machine, isCutOff: boolean): void {
    if (machine.isCutOff === isCutOff) return
    machine.isCutOff = isCutOff
    this.#updateLinks(machine)
  }

  /** Cuts all links between the data centre and the others, or restores them if it is null. */
  isolate(dataCenter: string | null): void {
    this.#isolatedDataCenter = dataCenter
    for (const machine of this.machines) this.#updateLinks(machine)
  }

  setClockError(machine: Machine, errorMs: number): void {
    machine.clockErrorMs = errorMs
    if (machine.clock !== null) machine.clock.skewMicros = errorMs * 1000
  }

  /** Runs an admin operation, as nodetool does. Resolves with null on success, or with the reason for the failure. */
  operate(machine: Machine, verb: string, parameters: Record<string, string> = {}): Promise<string | null> {
    const operation = OPERATIONS[verb]
    assert(operation !== undefined, `there is an operation ${verb}`)
    return this.attempt(machine, (parts) => operation(operationParts(parts), new URLSearchParams(parameters)))
  }

  /** Like `operate`, for the admin operations that recover from a loss or restore a backup. */
  control(
    machine: Machine,
    verb: string,
    parameters: Record<string, string> = {},
    body: Buffer = Buffer.alloc(0),
  ): Promise<string | null> {
    const control = RECOVERY_CONTROLS[verb] ?? RESTORE_CONTROLS[verb]
    assert(control !== undefined, `there is a control ${verb}`)
    return this.attempt(machine, (parts) => control(parts, new URLSearchParams(parameters), body))
  }

  /** Like `operate`, but runs an arbitrary function on the node. */
  async attempt(machine: Machine, work: (parts: NodeParts) => unknown): Promise<string | null> {
    if (!this.cluster.isRunning(machine.id)) return "the node has stopped"
    try {
      const answer = work(this.partsOf(machine))
      return (await this.whileRunning(machine, Promise.resolve(answer))) === null ? "the node has stopped" : null
    } catch (error) {
      if (kindOfError(error) !== "expected") this.#events.failed(error)
      return String(error)
    }
  }

  /** Resolves with the result of `work`, or with null if the machine's process ends first. */
  whileRunning<T>(machine: Machine, work: Promise<T>): Promise<T | null> {
    return new Promise((resolve, reject) => {
      const ended = (): void => resolve(null)
      machine.onEnd.add(ended)
      void work.then(resolve, reject).finally(() => machine.onEnd.delete(ended))
    })
  }

  /**
   * Fails the run if a node has hit an unexpected exception. A node survives such an exception in a request and only
   * counts it, so the run would not notice it otherwise.
   */
  checkForBugs(): void {
    const node = this.cluster.running.find(({ parts }) => parts.bugs.count > 0)
    if (node !== undefined) this.#events.failed(new Error(`node${node.node} has logged an unexpected exception`))
  }

  #machine(id: number): Machine {
    return this.#all[id - 1] as Machine
  }

  #updateLinks(machine: Machine): void {
    const { hub } = this.cluster.simulation
    for (const other of this.machines.filter((each) => each !== machine)) {
      const isolated = [machine, other].filter(({ dataCenter }) => dataCenter === this.#isolatedDataCenter)
      const isCut = machine.isCutOff || other.isCutOff || isolated.length === 1
      if (isCut === hub.isCut(machine.id, other.id)) continue
      hub.cutOneWay(machine.id, other.id, isCut)
      hub.cutOneWay(other.id, machine.id, isCut)
    }
  }

  #configOf(machine: Machine): Partial<NodeConfig> {
    const { tokensPerNode, keepsHints, hasViewExtensions = false } = this.#plan
    const { dataCenter, rack, options } = machine
    const storage = {
      ...DEFAULT_STORAGE_SETTINGS,
      commitlogSegmentSizeBytes: SEGMENT_BYTES,
      cdcTotalSpaceBytes: CDC_SPACE_BYTES,
      ...(keepsHints ? {} : { maxHintWindowMs: 1 }),
      ...(this.#plan.isBestEffort ? { diskFailurePolicy: "best_effort" as const } : {}),
    }
    // Leave out the node's own address, because a node that is its own first seed may create a new cluster.
    const seeds = this.machines.filter((other) => other !== machine).map(({ address }) => `${address}:7000`)
    return {
      dataCenter,
      rack,
      tokensPerNode,
      storage,
      seeds,
      hasViewExtensions,
      begin: false,
      ...(this.#plan.pair && { machine: { id: `host${Math.ceil(machine.id / 2)}`, index: 0, nodes: 1 } }),
      ...this.#plan.config,
      ...options,
    }
  }

  #portsOf(ports: NodePorts, { node, clock }: SimulatedProcess): NodePorts {
    const machine = this.#machine(node)
    machine.clock = clock
    clock.skewMicros = machine.clockErrorMs * 1000
    // Kill the process in a separate event, so that the caller does not continue inside a dead process.
    const end = (): void => void clock.after(0, () => this.kill(machine))
    const openStore: NodePorts["openStore"] = async (parts) => {
      const store = await ports.openStore(parts)
      if (machine.clock === clock) machine.store = store
      return store
    }
    return {
      ...ports,
      exit: end,
      openStore: this.#events.watchStore(machine, openStore),
      openNetwork: async (identity, ...rest) => {
        machine.hostId = identity.hostId
        const network = await ports.openNetwork(identity, ...rest)
        const send = network.send.bind(network)
        network.send = (to, lane, bytes) => (this.holdsStreams && lane === LANE.bulk) || send(to, lane, bytes)
        return network
      },
    }
  }
}
