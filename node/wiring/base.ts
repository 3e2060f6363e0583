// The ports (interfaces to the clock, disk and network; see ../ports.ts), settings and identity from which every other
// part of a node is wired.
import type { DialectAgreement } from "../members/dialect-agreement.ts"
import type { InternalSizes } from "../../data/support/internal-sizes.ts"
import type { NodeNetwork } from "../../runtime/network.ts"
import type { BugLog } from "../support/bug-log.ts"
import type { NodeSecret } from "../security/node-secret.ts"
import type { NodeConfig } from "../settings/config.ts"
import type { Identity } from "../support/identity.ts"
import type { SyncPolicy } from "../support/sync-policy.ts"
import type { Log } from "../support/log.ts"
import type { NodePorts } from "../ports.ts"
import type { DiskReserve } from "../support/disk-reserve.ts"

/** The parts that exist before the node has any cluster metadata. */
export interface Base {
  readonly ports: NodePorts
  readonly config: NodeConfig
  readonly storeDirectory: string
  readonly log: Log
  /** The same log, for failures that are retried. It leaves out repeats. */
  readonly failureLog: Log
  readonly reserve: DiskReserve
  readonly lock: { release(): void }
  readonly identity: Identity
  readonly secret: NodeSecret
  readonly dialectAgreement: DialectAgreement
  readonly network: NodeNetwork
  readonly startedMicros: number
  readonly bugs: BugLog
  readonly sizes: InternalSizes
  readonly syncPolicy: SyncPolicy
}
