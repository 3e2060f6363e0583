// What nodetool's questions are answered from. Each report is one JSON object: nodetool prints it as text, or as it is with
// --format json, where the names below are what scripts rely on. A field may come, none goes or changes its meaning.
import type { CoordinatorTimeouts } from "../../coordinator/requests/coordinator-deps.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { StoreOperations } from "../../storage/store-operations.ts"
import type { SystemSource } from "../system-tables/system-source.ts"

/** What an operator may change while the node runs; nothing of it outlives the process. */
export interface NodeControls {
  /** Clients are served, or would be without `closeBinary`. */
  isBinaryOpen(): boolean
  isGossipActive(): boolean
  openBinary(): Promise<void>
  /** Ends the connections that there are. */
  closeBinary(): Promise<void>
  /** Of requests whose clients did not ask for a trace; from 0 to 1. */
  traceProbability: number
  readonly timeouts: { -readonly [Name in keyof CoordinatorTimeouts]: CoordinatorTimeouts[Name] }
}

export interface ReportParts {
  readonly system: SystemSource
  readonly storage: StoreOperations
  readonly clock: Clock
  readonly controls: NodeControls
  /** Exceptions that nobody expected, since the start. */
  unexpectedExceptions(): number
  /** Of each other node, as the failure detector has it. */
  phi(node: number): number
}

export type Report = Readonly<Record<string, unknown>>
export type AnswerReport = (parts: ReportParts, parameters: URLSearchParams) => Report | Promise<Report>
