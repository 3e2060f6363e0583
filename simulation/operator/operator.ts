// The building blocks for the operations of the operator workload (run-operator.ts): waiting for the cluster, skipping
// days of simulated time, and tracking faults that last across operations. The workload simulates an administrator: an
// operation declares the desired state of the cluster, and the `Supervisor` repeats commands until it is reached.
import type { Random } from "../../runtime/random.ts"
import { oneIn, pick } from "./draws.ts"
import { checkSchemas } from "./final-check.ts"
import type { Machine } from "./fleet.ts"
import { checkQuorums } from "./quorum-check.ts"
import { type Factors, Supervisor } from "./supervisor.ts"
import { Traffic } from "./traffic.ts"
import { DAY_MS, HOUR_MS, type World } from "./world.ts"

/**
 * The longest single jump in simulated time. Scheduled repair is due every 2.5 days and can run only between jumps, so
 * longer jumps would starve it.
 */
const MAX_JUMP_MS = DAY_MS
/** How long the nodes run after a jump: long enough for a heartbeat and a round of scheduled repair. */
const AWAKE_MS = 700
/** How long to wait for an operation that a fault may be blocking. */
const OPERATION_WAIT_MS = 8000
const STUCK_AFTER_MS = 90_000

interface Fault {
  /** The number of further operations after which the fault ends. */
  operationsLeft: number
  /** Null for a fault of the whole cluster. */
  readonly machine: Machine | null
  /** Whether the fault must end before a jump in time. A slow link must, or it would delay messages by days. */
  readonly isBrief: boolean
  readonly end: () => void | Promise<void>
}

export class Operator {
  readonly world: World
  readonly random: Random
  readonly traffic: Traffic
  readonly supervisor: Supervisor
  /** An operation to begin while the current one is running. It begins at one of the current operation's waits. */
  meanwhile: (() => Promise<void>) | null = null
  #faults: Fault[] = []
  #deferred: { operationsLeft: number; readonly run: () => Promise<void> }[] = []

  constructor(world: World, random: Random) {
    this.world = world
    this.random = random.child("operator")
    this.traffic = new Traffic(world, random.child("traffic"))
    this.supervisor = new Supervisor(world, random.child("supervisor"))
  }

  /** The serving machines that have no active fault and are not being decommissioned. */
  get healthy(): Machine[] {
    return this.world.fleet.serving.filter(
      (machine) => !this.supervisor.leaving.has(machine) && !this.#faults.some((fault) => fault.machine === machine),
    )
  }

  get faultCount(): number {
    return this.#faults.length
  }

  get hasBriefFault(): boolean {
    return this.#faults.some(({ isBrief }) => isBrief)
  }

  /** The current replication factors of the workload's keyspace. */
  get factors(): Factors {
    const { kind, factor, dataCenters } = this.world.fleet.snapshot.replication("ks")
    return kind === "simple" ? { replication_factor: factor } : Object.fromEntries(dataCenters)
  }

  /** Registers a fault that has begun. It lasts through `operations` further operations. */
  addFault(machine: Machine | null, operations: number, end: Fault["end"], isBrief = false): void {
    this.#faults.push({ operationsLeft: operations, machine, end, isBrief })
  }

  /** Registers the second half of an operation, to be done after `operations` further operations. */
  later(operations: number, run: () => Promise<void>): void {
    this.#deferred.push({ operationsLeft: operations, run })
  }

  /**
   * Call this after each operation. It ends the faults and runs the deferred steps that are due. After the last
   * operation, all deferred steps are due.
   */
  async advance(isLast: boolean): Promise<void> {
    await this.#endFaults((fault) => fault.operationsLeft-- <= 0)
    const due = this.#deferred.filter((step) => step.operationsLeft-- <= 0 || isLast)
    this.#deferred = this.#deferred.filter((step) => !due.includes(step))
    for (const { run } of due) await run()
  }

  async wait(ms: number): Promise<void> {
    await this.supervisor.until(() => false, ms)
  }

  /**
   * Waits under client traffic for the current operation to finish. If a fault blocks the operation, this returns after
   * OPERATION_WAIT_MS, and the operation continues alongside later ones.
   */
  async finish(): Promise<void> {
    await this.#mayInterrupt()
    this.traffic.start()
    if (!(await this.supervisor.until(() => this.supervisor.unfinished === null, OPERATION_WAIT_MS))) return
    const { serving } = this.world.fleet
    if (this.#faults.every(({ machine }) => machine === null || (serving.includes(machine) && !machine.isCutOff))) {
      this.supervisor.noteSettled()
    }
  }

  /**
   * Call this after requesting a range movement. It randomly aborts the movement, leaves it running or waits for it.
   */
  async superviseMove(): Promise<void> {
    const {
      random,
      supervisor,
      world: { plan, fleet },
    } = this
    const isAborted = plan.aborts && oneIn(random, 2)
    if (!isAborted && !(plan.overlaps && oneIn(random, 2))) return this.finish()
    this.traffic.start()
    await supervisor.until(() => fleet.snapshot.move !== null, 2000)
    await this.world.sleep(random.below(pick(random, [20, 200, 1000])))
    if (!isAborted || fleet.serving.length === 0) return
    supervisor.wantedFactors = null
    for (const machine of supervisor.leaving.keys()) supervisor.leaving.set(machine, null)
    const refusal = await fleet.operate(pick(random, fleet.serving), "abortmovement")
    this.world.note(`  abortmovement${refusal === null ? "" : `: ${refusal}`}`)
    await this.finish()
  }

  /**
   * Ends all faults and waits for all operations. If they are still blocked after OPERATION_WAIT_MS, the supervisor may
   * give up data to unblock them. Fails the run if they do not end.
   */
  async settle(): Promise<void> {
    const { supervisor, world } = this
    await this.#mayInterrupt()
    world.fleet.holdsStreams = false
    await this.#endFaults(() => true)
    const isSettled = (): boolean => supervisor.unfinished === null
    supervisor.isLastResort = !(await supervisor.until(isSettled, OPERATION_WAIT_MS))
    if (await supervisor.until(isSettled, STUCK_AFTER_MS)) supervisor.noteSettled()
    else world.fail(`the cluster is stuck: ${supervisor.unfinished}${world.describeNodes()}`)
    supervisor.isLastResort = false
    world.fleet.holdsStreams = this.meanwhile !== null
  }

  /**
   * Stops the clients, and checks that every possible quorum of replicas returns values that client writes can explain
   * (model.ts).
   */
  async check(): Promise<void> {
    await this.traffic.stop()
    await checkQuorums(this.world)
  }

  async checkSettled(): Promise<void> {
    await this.settle()
    checkSchemas(this.world)
    await this.check()
  }

  /** Skips `ms` of simulated time in jumps. After each jump the nodes run briefly, and sometimes flush and compact. */
  async passTime(ms: number, compacting?: readonly Machine[]): Promise<void> {
    const { world, random } = this
    await this.#mayInterrupt()
    if (ms === 0) return
    await this.#endFaults(({ isBrief }) => isBrief)
    if (ms >= HOUR_MS) world.note(`  ${ms >= DAY_MS ? `${ms / DAY_MS} days` : `${ms / HOUR_MS} hours`} pass`)
    for (let leftMs = ms; leftMs > 0; leftMs -= MAX_JUMP_MS) {
      await this.traffic.stop()
      await this.supervisor.untilIdle()
      world.fleet.cluster.simulation.scheduler.jump(Math.min(leftMs, MAX_JUMP_MS) * 1000)
      if (this.#faults.length > 0) world.model.expireBatches(world.nowMs)
      await this.wait(AWAKE_MS)
      if (ms >= DAY_MS && oneIn(random, leftMs <= MAX_JUMP_MS ? 1 : 8)) await this.compact(compacting)
    }
  }

  async compact(machines: readonly Machine[] = this.world.fleet.serving): Promise<void> {
    const { fleet } = this.world
    let running = 0
    for (const machine of machines) {
      running++
      void fleet
        .operate(machine, "flush", { keyspace: "ks" })
        .then((refusal) => refusal ?? fleet.operate(machine, "compact", { keyspace: "ks" }))
        .then(() => running--)
    }
    await this.supervisor.until(() => running === 0, 2000)
  }

  /** Kills a node briefly, so that it misses some writes. */
  async missWrites(): Promise<void> {
    const { world, healthy } = this
    if (healthy.length === 0) return
    const machine = pick(this.random, healthy)
    world.note(`restart ${machine.name}, which misses writes`)
    world.fleet.kill(machine)
    await this.traffic.burst(500)
    await this.traffic.stop()
    world.fleet.start(machine)
    await this.supervisor.until(() => world.fleet.serving.includes(machine), 3000)
  }

  /** Starts the node. If `isNetworkLate` is set, its network comes up only after a delay. */
  async start(machine: Machine, isNetworkLate: boolean): Promise<void> {
    const { world } = this
    if (!world.fleet.machines.includes(machine)) return
    world.note(`  start ${machine.name}${isNetworkLate ? ", with its network down" : ""}`)
    world.fleet.setCutOff(machine, isNetworkLate)
    world.fleet.start(machine)
    if (!isNetworkLate) return
    await this.wait(pick(this.random, [500, 3000, 6000]))
    world.note(`  the network of ${machine.name} comes up`)
    world.fleet.setCutOff(machine, false)
  }

  /** Runs `meanwhile`, unless it has run already. A range movement that has been requested gets the time to begin. */
  async interrupt(): Promise<void> {
    const { meanwhile, supervisor, world } = this
    if (meanwhile === null) return
    this.meanwhile = null
    await supervisor.until(() => world.fleet.snapshot.move !== null || supervisor.unfinished === null, 2000)
    await meanwhile()
  }

  async #mayInterrupt(): Promise<void> {
    if (this.meanwhile === null || (this.supervisor.unfinished === null && this.#faults.length === 0)) return
    if (oneIn(this.random, 2)) await this.interrupt()
  }

  async #endFaults(isOver: (fault: Fault) => boolean): Promise<void> {
    const over = this.#faults.filter(isOver)
    this.#faults = this.#faults.filter((fault) => !over.includes(fault))
    for (const { end } of over) await end()
  }
}
