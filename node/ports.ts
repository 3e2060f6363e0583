// What a cluster node gets from the world: real in cluster-node.ts, simulated in simulation/cluster/simulated-node.ts.
// Nothing else of node/ that a node is wired from knows the time, a socket, a file or chance by another way.
import type { ByteListener } from "../runtime/byte-listener.ts"
import type { Clock } from "../runtime/clock.ts"
import type { Disk } from "../runtime/disk.ts"
import type { Jobs } from "../runtime/jobs.ts"
import type { Member, NodeNetwork } from "../runtime/network.ts"
import type { Random } from "../runtime/random.ts"
import type { RequestHandler } from "../cql/request.ts"
import type { LocalStore } from "../data/local-store.ts"
import type { StoreParts } from "../storage/open-store.ts"
import type { Store } from "../storage/store.ts"
import type { ReplyFaultsParts } from "./faults/reply-faults.ts"
import type { Identity } from "./support/identity.ts"
import type { AuditLog } from "./security/audit-log.ts"
import type { NodeActivity } from "./system-tables/system-source.ts"

/** The storage engine; without its operations where a simulation puts a store of its own in its place. */
export type NodeStore = LocalStore & Partial<Pick<Store, "operations" | "compactions">>

export interface NodePorts {
  readonly clock: Clock
  readonly random: Random
  readonly disk: Disk
  readonly jobs: Jobs & Partial<NodeActivity["jobs"]>
  /** For passwords alone: who logs in waits for nobody's flush, and the other way round. */
  readonly passwordJobs: Jobs
  /** Absent: nobody keeps a record of what clients do. */
  readonly audit?: AuditLog
  /** Client sockets. */
  readonly listener: ByteListener
  /** Others reach this node from now on. `member`: number 0 and no cluster for a node that has not joined. */
  openNetwork(identity: Identity, member: Member): Promise<NodeNetwork & Partial<NodeActivity["network"]>>
  openStore(parts: StoreParts): Promise<NodeStore>
  /** On nodes that are started for testing: what stands between clients and the statements, and may answer in their place. */
  faultyHandler?(parts: Omit<ReplyFaultsParts, "claim">): RequestHandler
  /** Stops the node and starts it again on the same data directory. Absent: it stays fenced until it is restarted. */
  restart?(): void
  /** Ends the process at once. */
  exit(code: number): void
}
