// The cluster of one run of the generated recovery workload (run.ts), and the ways in which clients and commands reach it.
import type { CommandPorts } from "../../../cli/client/command-ports.ts"
import { CONSISTENCY, RequestError } from "../../../cql/errors.ts"
import { type Target, UnreachableError } from "../../../node/admin/admin-client.ts"
import { kindOfError } from "../../../runtime/bugs.ts"
import { type Clock, resultWithin } from "../../../runtime/clock.ts"
import { SimulatedRandom } from "../../../runtime/simulated/simulated-random.ts"
import { responseText } from "../../../simulation/client/response-text.ts"
import { SMALL_SHARDS, drawSizes } from "../../../simulation/cluster/shrunken-sizes.ts"
import { oneIn, pick } from "../../../simulation/operator/draws.ts"
import { Fleet, type Machine } from "../../../simulation/operator/fleet.ts"
import { drawPlan } from "../../../simulation/operator/plan.ts"
import { timeText } from "../../../simulation/operator/world.ts"
import { connect } from "../../simulated/members.ts"
import { type Value, emptyRows } from "./rows.ts"
import { askParts, commandPorts } from "../../simulated/commands.ts"

/** The number of the disk that holds the backups. */
export const BACKUP_DISK = 99
/** Far longer than any timeout in a node. */
export const STUCK_MS = 120_000

export type Level = "one" | "quorum" | "all"
/** The JSON response of an admin verb. */
export type Response = Record<string, unknown>

export class Site {
  readonly random: SimulatedRandom
  readonly fleet: Fleet
  readonly clock: Clock
  readonly ports: CommandPorts
  rows = emptyRows()
  lastValue = 0
  /** The machines with a fault that the operator has not healed yet. */
  readonly harmed = new Set<Machine>()
  /** Whether transactions may be partly lost. */
  hasAcceptedLoss = false
  readonly history: string[] = []
  failure: string | null = null

  constructor(seed: number) {
    this.random = new SimulatedRandom(`recovery ${seed}`)
    const sizes = drawSizes(seed, this.pick(["production", "mixed", "mixed", "small"] as const), {
      ...SMALL_SHARDS,
      repairSessionBytes: [500, 2000],
      manifestListedTables: [1, 3, 8],
      backupPieceBytes: [300, 1000],
      loadProgressBytes: [500, 2000],
      buildRunBytes: [300, 1000, 3000],
      buildPieceLeaves: [2, 8],
    })
    const plan = { ...drawPlan(seed, { allowsDamage: false }), racks: 1, hasViewExtensions: true }
    this.fleet = new Fleet(
      { ...plan, config: { sizes, autoSnapshot: this.oneIn(2) } },
      {
        logged: (actor, line) => this.note(`    ${actor}: ${line}`),
        failed: (error) => void (this.failure ??= `a node has a bug: ${(error as Error).stack}`),
        applied: () => undefined,
        watchStore: (_, open) => open,
      },
    )
    const { simulation } = this.fleet.cluster
    const disk = simulation.disk(BACKUP_DISK)
    this.clock = simulation.clock
    this.ports = {
      ...commandPorts(disk, this.clock),
      sizes,
      print: (text) => void (text !== "" && this.note(`    ${text.trim()}`)),
    }
  }

  pick<T>(choices: readonly T[]): T {
    return pick(this.random, choices)
  }

  oneIn(count: number): boolean {
    return oneIn(this.random, count)
  }

  anyNode(): Machine {
    return this.pick(this.fleet.serving)
  }

  /** Whether every member serves, and at most one has a fault. Everything but a read at ALL must then succeed. */
  get isAvailable(): boolean {
    const { serving, snapshot } = this.fleet
    return this.harmed.size <= 1 && serving.length === snapshot.nodes.size && snapshot.move === null
  }

  note(text: string): void {
    this.history.push(`${timeText(this.clock.monotonicMs())}  ${text}`)
  }

  fail(message: string): never {
    this.failure ??= message
    throw new Error(message)
  }

  /** Resolves with false if `maxMs` passes first. */
  async until(isDone: () => boolean, maxMs = STUCK_MS): Promise<boolean> {
    for (let passedMs = 0; passedMs < maxMs && !isDone(); passedMs += 50) await this.clock.sleep(50)
    return isDone()
  }

  /** Repeats a command as an operator would, and fails the run if it never succeeds. */
  async persist<T>(what: string, command: () => Promise<T>, attempts = 5): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await command()
      } catch (error) {
        if (attempt === attempts) this.fail(`${what} fails: ${String(error)}`)
        this.note(`  ${what}: ${String(error)}`)
        await this.clock.sleep(250 << attempt)
      }
    }
  }

  /** Runs a command that may be refused. Resolves with the reason, or with null after a success. */
  refusal(command: Promise<unknown>): Promise<string | null> {
    return command.then(
      () => null,
      (error: unknown) => {
        this.note(`  ${String(error)}`)
        return String(error)
      },
    )
  }

  /** Runs a statement, and returns its integer columns. Every other one goes through the protocol server. */
  async cql(text: string, level: Level = "quorum", machine = this.anyNode()): Promise<Value[][]> {
    const { cluster } = this.fleet
    const options = { consistency: CONSISTENCY[level] }
    const overWire = async () => {
      const response = responseText(await (await connect(cluster, machine.id)).query(text, options))
      if (response.kind === "error") throw new Error(response.lines.at(-1))
      return response
    }
    const direct = () =>
      cluster
        .client(machine.id)
        .query(text, options)
        .catch((error: unknown) => {
          if (!(error instanceof RequestError)) this.fail(`a node has a bug: ${(error as Error).stack}`)
          throw error
        })
    const { rows } = await this.#reach<{ rows: readonly (readonly (Buffer | null)[])[] }>(
      machine,
      this.oneIn(2) ? overWire : direct,
    )
    return rows.map((row) => row.map((cell) => (cell === null ? null : Number(`0x0${cell.toString("hex")}`))))
  }

  nodetool(machine: Machine, verb: string, parameters: Record<string, string> = {}): Promise<Response> {
    return this.#admin(machine, verb, new URLSearchParams(parameters))
  }

  targetOf(machine: Machine): Target {
    return { host: machine.address, port: "7199", send: (...request) => this.#admin(machine, ...request) }
  }

  async #admin(
    machine: Machine,
    verb: string,
    query: URLSearchParams,
    body: Buffer = Buffer.alloc(0),
  ): Promise<Response> {
    await this.clock.sleep(0.1)
    return this.#reach(machine, async () => {
      const parts = this.fleet.partsOf(machine)
      try {
        return await askParts(parts, verb, query, body)
      } catch (error) {
        if (kindOfError(error) !== "expected") this.fail(`${verb} has a bug: ${(error as Error).stack}`)
        throw new Error((error as Error).message, { cause: error })
      }
    })
  }

  async #reach<T>(machine: Machine, request: () => Promise<T>): Promise<T> {
    const { fleet, clock } = this
    const isRunning = fleet.cluster.isRunning(machine.id)
    const response = isRunning
      ? await resultWithin(clock, STUCK_MS, fleet.whileRunning(machine, request()), null)
      : null
    if (response === null) throw new UnreachableError(`${machine.name} does not respond`)
    return response
  }
}
