// The state shared by all parts of a run of the operator workload (run-operator.ts): the machines, the model, the clock
// and the history.
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import {
  CONSISTENCY,
  type Consistency,
  InvalidRequestError,
  OverloadedError,
  RequestError,
  SyntaxError,
  UnavailableError,
  consistencyName,
} from "../../cql/errors.ts"
import { History } from "../scenario/history.ts"
import { Fleet, type Machine } from "./fleet.ts"
import { Model, type Outcome, type RowModel, type Value } from "./model.ts"
import { numberOf } from "./numbers.ts"
import type { Plan } from "./plan.ts"
import { PurgeCheck } from "./purge-check.ts"
import { cqlLiteral } from "../../cql/terms/cql-literal.ts"

export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS
/** The client's timeout, which is far longer than any timeout in a node. */
const RESPONSE_TIMEOUT_MS = 120_000

export interface StatementResult {
  /** The rows as CQL literals. Absent after an error. */
  readonly literals?: readonly (readonly string[])[]
  /** Whether the response warned that it needed an incomplete replica. */
  readonly isIncomplete?: boolean
  readonly outcome: Outcome | "invalid"
  /** The rows, with every column as a number. A boolean true is 1. */
  readonly rows: readonly (readonly Value[])[]
  /** The error message, or "" on success. */
  readonly error: string
}

export class World {
  readonly plan: Plan
  readonly fleet: Fleet
  readonly model = new Model()
  readonly purgeCheck: PurgeCheck = new PurgeCheck(this)
  /** The host ids whose data the operator has destroyed or given up. */
  readonly lostHosts = new Set<string>()
  readonly history: History
  /** The operator's actions, one per line. */
  readonly operations: string[] = []
  /** The first failure, which ends the run. */
  failure: string | null = null
  /** Called whenever a node applies a change of the metadata. */
  onApplied: (snapshot: Snapshot) => void = () => undefined

  constructor(plan: Plan) {
    this.plan = plan
    this.fleet = new Fleet(plan, {
      logged: (actor, line) => this.history.note(actor, line),
      failed: (error) => this.fail(error instanceof Error ? String(error.stack) : String(error)),
      applied: (snapshot) => this.onApplied(snapshot),
      watchStore: (machine, open) => this.purgeCheck.watch(machine, open),
    })
    this.history = new History(() => this.nowMs)
  }

  get nowMs(): number {
    return this.fleet.cluster.simulation.clock.monotonicMs()
  }

  sleep(ms: number): Promise<void> {
    return this.fleet.cluster.simulation.clock.sleep(ms)
  }

  fail(message: string): void {
    this.failure ??= message
  }

  /** Each node's view of the cluster, for a failure message. */
  describeNodes(): string {
    return this.fleet.machines
      .map((machine) => {
        const { id, name, clock } = machine
        if (!this.fleet.cluster.isRunning(id)) return `\n  ${name}: ${clock === null ? "down" : "starting"}`
        const { self, metadata, heartbeats } = this.fleet.partsOf(machine)
        const members = metadata
          .state()
          .nodes.map(
            ({ node, state, lost }) =>
              `${node} ${lost === undefined ? state : "lost"}${heartbeats.isAlive(node) ? "" : " (down)"}`,
          )
        return (
          `\n  ${name}: number ${self}, epoch ${metadata.current().epoch}, leader ${metadata.leader}, ` +
          `voters ${metadata.voters.join(" ")}, members ${members.join(", ")}`
        )
      })
      .join("")
  }

  note(text: string): void {
    this.operations.push(`${timeText(this.nowMs)}  ${text}`)
    this.history.note("scenario", text)
  }

  /** Fails the run unless the model allows the value. `reader` describes the read, for the failure message. */
  expectValue(row: RowModel, value: Value, reader: string): void {
    if (row.allows(value, this.nowMs, this.model.clockErrorMs)) return
    const isBack = value !== null && row.acknowledged === null
    const symptom = isBack ? "a deleted row is back" : "an acknowledged write is lost"
    const place = `ks.${row.table} k=${row.k} c=${row.c}`
    this.fail(`${symptom}: ${reader} finds ${value ?? "nothing"} in ${place}; ${row.describe(timeText)}`)
  }

  /**
   * Executes one statement with the machine's node as coordinator.
   * REQUIRES: the node is serving, and time does not jump before the response.
   */
  async ask(machine: Machine, text: string, consistency: Consistency = CONSISTENCY.quorum): Promise<StatementResult> {
    const { clock } = this.fleet.cluster.simulation
    const ended = this.history.begin("client", `${machine.name} ${consistencyName(consistency)} ${text.slice(0, 200)}`)
    const gaveUp = Promise.withResolvers<StatementResult>()
    const timer = clock.after(RESPONSE_TIMEOUT_MS, () => {
      // A timeout is a failure, except for a schema change while the Raft voters lack a majority: once the change is in
      // the leader's log, it gets no response until a majority can decide it (docs/internals/metadata.md).
      if (!/^(CREATE|ALTER|DROP) /.test(text) || this.#canCommit(machine))
        this.fail(`${machine.name} did not respond to ${text}`)
      gaveUp.resolve({ outcome: "unknown", rows: [], error: "the client gave up" })
    })
    const answer = await Promise.race([this.#query(machine, text, consistency), gaveUp.promise])
    clock.cancel(timer)
    ended(answer.outcome, answer.error || answer.rows.map((row) => row.map(String).join(" | ")).join("; ") || "ok")
    return answer
  }

  /** Returns whether a majority of the metadata voters is serving, reachable and has free disk space. */
  #canCommit(coordinator: Machine): boolean {
    const { fleet } = this
    const { voters } = fleet.partsOf(coordinator).metadata
    const able = fleet.serving.filter((machine) => !machine.isCutOff && fleet.diskOf(machine).capacityBytes !== 0)
    return able.filter((machine) => voters.includes(fleet.partsOf(machine).self)).length * 2 > voters.length
  }

  async #query(machine: Machine, text: string, consistency: Consistency): Promise<StatementResult> {
    const { fleet } = this
    try {
      const result = await fleet.whileRunning(machine, fleet.cluster.client(machine.id).query(text, { consistency }))
      if (result === null) return { outcome: "unknown", rows: [], error: "the connection was lost" }
      const columns = result.metadata?.columns ?? []
      const literals = result.rows.map((row) => columns.map(({ type }, at) => cqlLiteral(type, row[at] ?? null)))
      const isIncomplete = result.warnings.some((warning) => warning.startsWith("The result may lack rows"))
      return { outcome: "done", literals, isIncomplete, rows: result.rows.map((row) => row.map(numberOf)), error: "" }
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
      const isRefused = error instanceof UnavailableError || error instanceof OverloadedError
      const isInvalid = error instanceof InvalidRequestError || error instanceof SyntaxError
      return { outcome: isRefused ? "refused" : isInvalid ? "invalid" : "unknown", rows: [], error: String(error) }
    }
  }
}

export function timeText(ms: number): string {
  return `day ${String(Math.floor(ms / DAY_MS)).padStart(2)} ${new Date(ms % DAY_MS).toISOString().slice(11, 23)}`
}
