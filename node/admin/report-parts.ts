// The types shared by nodetool's reports. Each report is one JSON object, which nodetool formats as text or, with
// --format json, prints as it is. Scripts rely on the property names, so a field may be added, but never removed or
// given a different meaning.
import type { CoordinatorTimeouts } from "../../coordinator/requests/coordinator-deps.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { StoreOperations } from "../../storage/store-operations.ts"
import type { SystemSource } from "../system-tables/system-source.ts"

/** The settings that an operator can change at runtime. The changes are lost when the process exits. */
export interface NodeControls {
  /** Whether the native transport is enabled. `closeBinary` disables it. */
  isBinaryOpen(): boolean
  isGossipActive(): boolean
  openBinary(): Promise<void>
  /** Disables the native transport and closes the existing client connections. */
  closeBinary(): Promise<void>
  /** The probability, from 0 to 1, of tracing a request whose client did not ask for tracing. */
  traceProbability: number
  readonly timeouts: { -readonly [Name in keyof CoordinatorTimeouts]: CoordinatorTimeouts[Name] }
}

/** The components of a node that reports are built from. */
export interface ReportParts {
  readonly system: SystemSource
  readonly storage: StoreOperations
  readonly clock: Clock
  readonly controls: NodeControls
  /** The number of unexpected exceptions since the node started. */
  unexpectedExceptions(): number
  /** The failure detector's suspicion level for a peer. */
  phi(node: number): number
}

export type Report = Readonly<Record<string, unknown>>
export type ReportHandler = (parts: ReportParts, parameters: URLSearchParams) => Report | Promise<Report>
