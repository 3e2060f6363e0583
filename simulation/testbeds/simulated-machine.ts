// Applies the faults of `belvedere fault` to a simulated node. It is the simulator's counterpart of
// node/process/fault-switch.ts.
import type { NodeConfig } from "../../node/settings/config.ts"
import type { FaultyNode } from "../../node/faults/cluster-faults.ts"
import type { FileFault } from "../../node/faults/fault-parser.ts"
import { type DamagedNode, damageFile } from "../../node/faults/file-damage.ts"
import { NO_FAULTS, type NodeFaults } from "../../node/faults/node-faults.ts"
import { ReplyFaults } from "../../node/faults/reply-faults.ts"
import type { NodePorts } from "../../node/ports.ts"
import { FaultyDisk } from "../../runtime/real/faulty-disk.ts"
import { NO_LINK_FAULT } from "../../runtime/real/link-faults.ts"
import type { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import type { SimulatedHub } from "../../runtime/simulated/simulated-network.ts"

export interface MachineWorld {
  readonly hub: SimulatedHub
  readonly machines: readonly SimulatedMachine[]
  /**
   * Claims a reply fault (a forced error response) that must fire only once in the cluster. Returns true for the first
   * caller only (see ClusterFaults.claim).
   */
  claim(id: number): boolean
  /** Reports the total time that `clock advance` has skipped so far. */
  advanced(ms: number): void
  /** Returns null if the node is not running. */
  partsOf(name: string): DamagedNode | null
}

export class SimulatedMachine implements FaultyNode {
  readonly node: number
  readonly name: string
  readonly dataCenter: string
  readonly address: string
  readonly listenPort: number
  readonly nativePort: number
  readonly adminPort = 0
  readonly takesFaults = true
  /** True once a disk error has been injected, after which errors in the node's log are expected. */
  hadDiskFault = false
  readonly #world: MachineWorld
  #faults: NodeFaults = NO_FAULTS
  #clock: SimulatedClock | null = null
  #disk: FaultyDisk | null = null
  #replies: ReplyFaults | null = null

  constructor(node: number, config: NodeConfig, world: MachineWorld) {
    this.node = node
    this.name = `node${node}`
    this.dataCenter = config.dataCenter
    this.address = config.address
    this.listenPort = config.listenPort
    this.nativePort = config.nativePort
    this.#world = world
  }

  /** The node's internode endpoint, as "address:port". */
  get endpoint(): string {
    return `${this.address}:${this.listenPort}`
  }
  get isPaused(): boolean {
    return this.#clock !== null && this.#clock.isAlive && this.#clock.isPaused
  }
  pause(): void {
    if (this.#clock !== null) this.#clock.isPaused = true
  }
  resume(): void {
    if (this.#clock !== null) this.#clock.isPaused = false
  }

  /**
   * Wraps the ports (disk, clock and other interfaces) of a new process for fault injection. The faults that are
   * currently active apply from its start.
   */
  faultyPorts(ports: NodePorts, clock: SimulatedClock): NodePorts {
    this.#clock = clock
    clock.skewMicros += Math.round(this.#faults.clock.wallMs * 1000)
    this.#disk = new FaultyDisk(ports.disk, { later: (delayMs, fn) => clock.after(delayMs, fn) })
    this.#disk.set(this.#faults.disk)
    return {
      ...ports,
      disk: this.#disk,
      laggingViews: () => this.#faults.laggingViews ?? [],
      faultyHandler: (parts) => {
        this.#replies = new ReplyFaults({ ...parts, claim: (id) => Promise.resolve(this.#world.claim(id)) })
        this.#replies.set(this.#faults.replies)
        return this.#replies
      },
    }
  }

  applyFaults(faults: NodeFaults): void {
    if (this.#clock !== null)
      this.#clock.skewMicros += Math.round((faults.clock.wallMs - this.#faults.clock.wallMs) * 1000)
    this.#faults = faults
    this.hadDiskFault ||= faults.disk.some(({ code }) => code !== null)
    this.#disk?.set(faults.disk)
    this.#replies?.set(faults.replies)
    this.#world.advanced(faults.clock.advancedMs)
    for (const peer of this.#world.machines) if (peer !== this) this.#applyLinkFault(peer)
  }

  async damageFile(fault: FileFault): Promise<string> {
    const parts = this.#world.partsOf(this.name)
    if (parts === null) throw new Error(`${this.name} is not running`)
    this.hadDiskFault = true
    return damageFile(parts, fault)
  }

  /** Applies the fault of the outgoing link to a peer. The peer's machine handles the opposite direction. */
  #applyLinkFault({ node, endpoint }: SimulatedMachine): void {
    const { hub } = this.#world
    const fault = this.#faults.links[endpoint]
    const { losesSent, delayMs, jitterMs, dropShare, bytesPerSecond } = fault ?? NO_LINK_FAULT
    if (hub.pair(this.node, node).isCut !== losesSent) hub.cutOneWay(this.node, node, losesSent)
    const { delayMinMs, delayMaxMs, dropRate, duplicateRate } = hub.conditions
    hub.setConditions(
      this.node,
      node,
      fault === undefined
        ? null
        : {
            delayMinMs: delayMinMs + Math.max(0, delayMs - jitterMs),
            delayMaxMs: delayMaxMs + delayMs + jitterMs,
            dropRate: 1 - (1 - dropRate) * (1 - dropShare),
            duplicateRate,
            ...(bytesPerSecond !== undefined && { bytesPerSecond }),
          },
    )
  }
}
