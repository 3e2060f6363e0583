// Executes the steps of a scenario in order on a testbed (a cluster of simulated nodes, processes or containers).
// Workload clients run concurrently with the steps, from `load` until `check` or `tolerate`.
import { CONSISTENCY } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { checkConvergence, failIfAny } from "./convergence.ts"
import { rowDifferences } from "../workloads/same-rows.ts"
import type { ResponseText } from "../client/response-text.ts"
import { RoamingSession, responseLine } from "./session.ts"
import type { Environment } from "../cluster/environment.ts"
import { type Testbed, eventually, sleep } from "../testbeds/testbed.ts"
import { findWorkload } from "../workloads/find-workload.ts"
import type { Workload } from "../workloads/workload.ts"
import { History, type HistoryEntry } from "./history.ts"
import type { Action, Scenario, Statement, Step } from "./parse-scenario.ts"
import type { Tolerate } from "./parse-tolerate.ts"
import { tolerate } from "./tolerate.ts"
import { isExpectedResponse } from "./expected-response.ts"

/** The maximum pause of a client between two workload steps. */
const MAX_PAUSE_MS = 200
/**
 * The average number of steps after which a client reconnects to a random node, so that restarted nodes get clients
 * again.
 */
const STEPS_PER_CONNECTION = 20
/** The liveness check: after the last fault, every workload must complete this many steps with a known outcome. */
const STEPS_AFTER_LAST_FAULT = 5

/** Longer than the timeouts in a node. */
const HELD_MS = 30_000

export interface RunResult {
  /**
   * The first failure, or null if the run passed. `step` is the step at which it occurred, or null before the first
   * step. In a run of the operator workload, which has no steps, `place` describes when it occurred.
   */
  readonly failure: { readonly message: string; readonly step: Step | null; readonly place?: string } | null
  readonly history: readonly HistoryEntry[]
}

type WorkloadFactories = ReadonlyMap<string, () => Workload>

/**
 * Imports the scenario's workloads. Call this before a simulation starts, because importing takes real time. Error
 * messages are meant for the user.
 */
export async function workloadsOf({ steps }: Scenario): Promise<WorkloadFactories> {
  const names = steps.flatMap(({ action }) => (action.kind === "load" ? action.workloads : []))
  return new Map(await Promise.all(names.map(async (name) => [name, await findWorkload(name)] as const)))
}

export class ScenarioRun {
  readonly history: History
  readonly #bed: Testbed
  readonly #environment: Environment
  readonly #factories: WorkloadFactories
  readonly #random: Random
  readonly #workloads = new Map<string, Workload>()
  readonly #sessions = new Set<RoamingSession>()
  /** The workloads whose clients should keep running. `#clients` holds the promises of all client loops. */
  readonly #loading = new Set<Workload>()
  #clients: Promise<void>[] = []
  #clientCount = 0
  #step: Step | null = null
  #failure: RunResult["failure"] = null

  constructor(bed: Testbed, environment: Environment, factories: WorkloadFactories) {
    this.#bed = bed
    this.#environment = environment
    this.#factories = factories
    this.#random = new SimulatedRandom(`scenario ${environment.seed}`)
    this.history = new History(() => bed.time.nowMs())
  }

  get result(): RunResult {
    return { failure: this.#failure, history: this.history.entries }
  }

  /** Records the failure unless there already is one, and stops further steps from starting. */
  fail(error: unknown): void {
    this.#failure ??= { message: error instanceof Error ? error.message : String(error), step: this.#step }
    this.#loading.clear()
  }

  /** Runs the steps. It never rejects; a failure is reported in `result`. */
  async run(steps: readonly Step[]): Promise<void> {
    try {
      await this.#bed.begin()
      await this.#executeDdl(`CREATE KEYSPACE ks WITH replication = ${this.#environment.replicationText}`)
      // Nodes that start together report ready before each has heard from all the others, so wait for that.
      for (const node of this.#bed.names) await eventually(this.#bed.time, () => this.#seesAll(node))
      for (const step of steps) {
        if (this.#failure !== null) break
        this.#step = step
        if (!["statement", "eventually", "repeat", "wait"].includes(step.action.kind))
          this.history.note("scenario", step.text)
        await this.#do(step.action)
      }
    } catch (error) {
      this.fail(error)
    }
    for (const session of this.#sessions) session.end()
  }

  async #do(action: Action): Promise<void> {
    const bed = this.#bed
    switch (action.kind) {
      case "statement":
        return this.#expect(action.statement, action.expected)
      case "eventually":
        return eventually(bed.time, () => this.#do(action.action))
      case "repeat":
        for (const each of action.actions) await this.#do(each)
        return
      case "nodes":
        for (const verb of action.verbs) await Promise.all(this.#nodesOf(action).map((node) => bed.command(verb, node)))
        return
      case "nodetool":
        return void (await Promise.all(this.#nodesOf(action).map((node) => bed.operate(node, action.verb, []))))
      case "fault":
        return void (await bed.faults.add(action.args))
      case "wait":
        return sleep(bed.time, action.ms)
      case "load":
        return this.#load(action.workloads)
      case "add":
      case "heal":
        return bed[action.kind]()
      case "check":
        return this.#check()
      case "tolerate":
        await this.#tolerate({ ...action, nodes: this.#nodesOf(action) })
        return this.#check()
    }
  }

  /** Replaces each data centre with the nodes that it has now. */
  #nodesOf({ nodes }: { readonly nodes: readonly string[] }): string[] {
    return [...new Set(nodes.flatMap((name) => this.#bed.faults.namesOf(name)))]
  }

  async #seesAll(node: string): Promise<void> {
    const { members } = (await this.#bed.operate(node, "status", [])) as { members: { isUp: boolean }[] }
    if (members.filter(({ isUp }) => isUp).length < this.#bed.names.length)
      throw new Error(`${node} still sees another node as down`)
  }

  #executeDdl(text: string): Promise<void> {
    return this.#expect({ node: null, consistency: CONSISTENCY.quorum, text }, null)
  }

  async #expect(statement: Statement, expected: string | Statement | null): Promise<void> {
    const answer = await this.#ask(statement)
    const line = responseLine(answer)
    if (typeof expected === "string") {
      if (!isExpectedResponse(line, expected)) throw new Error(`expected ${expected}\n  but got ${line}`)
      return
    }
    if (answer.kind === "error") throw new Error(line)
    if (expected === null) return
    const other = await this.#ask(expected)
    if (other.kind === "error") throw new Error(responseLine(other))
    const rowsOf = ({ lines }: ResponseText): string[][] => lines.slice(1).map((row) => [row])
    failIfAny("the rows are not the same", rowDifferences(rowsOf(other), rowsOf(answer)))
  }

  /** Executes the statement on a new connection, because an earlier connection may have died with its node. */
  async #ask({ node, consistency, text }: Statement): Promise<ResponseText> {
    const name = node ?? this.#bed.names.find((each) => this.#bed.isRunning(each))
    if (name === undefined || !this.#bed.isRunning(name))
      throw new Error(name === undefined ? "no node is running" : `${name} is not running`)
    const session = this.#session("scenario", this.#random, name)
    try {
      return await session.exchange(text, consistency)
    } finally {
      session.end()
      this.#sessions.delete(session)
    }
  }

  #session(actor: string, random: Random, node?: string): RoamingSession {
    const session = new RoamingSession(this.#bed, random, {
      history: this.history,
      actor,
      ...(node === undefined ? {} : { node }),
    })
    this.#sessions.add(session)
    return session
  }

  async #load(names: readonly string[]): Promise<void> {
    const workloads = new Set<Workload>()
    for (const name of names) workloads.add(this.#workloads.get(name) ?? (await this.#setUp(name)))
    this.#bed.setBackgroundFaults?.(true)
    for (const workload of workloads) {
      if (this.#loading.has(workload) || this.#failure !== null) continue
      this.#loading.add(workload)
      for (let index = 0; index < workload.clients; index++) {
        this.#clients.push(this.#runClient(workload, index).catch((error: unknown) => this.fail(error)))
      }
    }
  }

  async #setUp(name: string): Promise<Workload> {
    const workload = (this.#factories.get(name) as () => Workload)()
    this.#workloads.set(name, workload)
    for (const text of workload.schema) await this.#executeDdl(text)
    await workload.renew?.(this.#session("scenario", this.#random))
    return workload
  }

  async #runClient(workload: Workload, index: number): Promise<void> {
    const random = this.#random.child(`client ${this.#clientCount++}`)
    const session = this.#session(`${workload.name} ${index + 1}`, random)
    while (this.#loading.has(workload)) {
      await workload.step(index, session, random)
      if (random.below(STEPS_PER_CONNECTION) === 0) session.disconnect()
      const [{ time }, { roundMs }] = [this.#bed, workload]
      // Without rounds, skip the pause half of the time, so that requests overlap.
      await sleep(
        time,
        roundMs === undefined
          ? random.below(2) * random.below(MAX_PAUSE_MS)
          : roundMs - (time.nowMs() % roundMs) + random.below(4),
      )
    }
    session.end()
  }

  async #tolerate(action: Tolerate): Promise<void> {
    const bed = this.#bed
    const workloads = [...this.#loading]
    // The healthy nodes must be healthy. Ending the background faults also resets the links, so send the others again.
    bed.setBackgroundFaults?.(false)
    await bed.faults.sendToAll()
    // A client must get its response before it moves to a healthy node.
    for (const node of action.nodes) await bed.command("resume", node)
    this.#loading.clear()
    // A faulty node may hold its own clients' requests, so those clients give up.
    const giveUp = (): void => {
      for (const session of this.#sessions) session.disconnect()
      cancel = bed.time.after(HELD_MS, giveUp)
    }
    let cancel = bed.time.after(HELD_MS, giveUp)
    await Promise.all(this.#clients)
    cancel()
    if (this.#failure !== null) return
    const random = this.#random.child(`tolerate ${this.#clientCount}`)
    await tolerate(bed, action, workloads, random, (actor, node) => this.#session(actor, random, node))
  }

  async #check(): Promise<void> {
    const bed = this.#bed
    bed.setBackgroundFaults?.(false)
    await bed.heal()
    await Promise.all(bed.names.map((node) => bed.command("start", node)))
    for (const node of bed.names) await eventually(bed.time, () => this.#seesAll(node))
    await Promise.all([...this.#loading].map((workload) => this.#awaitProgress(workload)))
    this.#loading.clear()
    await Promise.all(this.#clients)
    this.#clients = []
    const sessions = new Map(bed.names.map((node) => [node, this.#session("check", this.#random, node)]))
    for (const workload of this.#workloads.values())
      if (this.#failure === null) await checkConvergence(bed.time, workload, sessions)
  }

  #awaitProgress(workload: Workload): Promise<void> {
    const wanted = workload.steps - workload.unknown + STEPS_AFTER_LAST_FAULT
    return eventually(this.#bed.time, async () => {
      if (this.#failure === null && workload.steps - workload.unknown < wanted)
        throw new Error(`${workload.name}: makes no progress after the last fault`)
    })
  }
}
