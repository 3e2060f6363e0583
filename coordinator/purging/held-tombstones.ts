// Reports the tombstones and expired cells that this node keeps beyond gc_grace_seconds, and the nodes that they wait
// for: in `nodetool status`, the metrics, the log, and the errors of reads that they slow down.
import type { TableId, TableSchema } from "../../data/schema/schema.ts"
import type { Clock } from "../../runtime/clock.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import type { Hold, HoldReason, PurgePolicy } from "./purge-policy.ts"

const CHECK_EVERY_MS = 60_000
const WARN_EVERY_MS = 3_600_000
/** Waiting for a scheduled repair is normal, so it is logged only after this long. */
const REPAIR_WAIT_MS = 86_400_000

const EXPLANATIONS: Readonly<Record<HoldReason, string>> = {
  down: "is down. Start it, replace it, or run nodetool removenode",
  full: "cannot store writes. Free some space on it",
  moving: "is gaining or losing a range. Let the movement finish, or run nodetool abortmovement",
  failing: "made the last repair fail. See its log, then run nodetool repair",
  skew: "has a clock that is minutes behind this node's. Correct the one that is wrong",
  clock: "has a clock that jumped ahead. Correct it, or run nodetool confirmclock",
  loading: "has a table whose restore or import has not ended. See nodetool listloads",
  unscheduled: "has no automatic repair for them. Run nodetool repair",
  repair: "is waiting for the next scheduled repair",
}

/** The bytes that one cause holds. Serialized as JSON for nodetool; property names are part of the format. */
export interface HeldBytes {
  /** The address and port of the node that holds purging back. */
  readonly endpoint: string
  readonly reason: HoldReason
  /** An estimate from SSTable statistics. Bytes with several causes count for each. */
  readonly bytes: number
  /** A sentence that starts with the endpoint, and says what to do. */
  readonly explanation: string
}

export interface HeldTombstonesOptions {
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  readonly policy: PurgePolicy
  /** See StoreOperations.heldBytes. */
  heldBytes(table: TableId): number
  warn(line: string): void
}

export class HeldTombstones {
  readonly #options: HeldTombstonesOptions
  #checkedAtMs: number
  #warnAtMs = new Map<string, number>()

  constructor(options: HeldTombstonesOptions) {
    this.#options = options
    this.#checkedAtMs = options.clock.monotonicMs()
  }

  report(): HeldBytes[] {
    const { metadata, heldBytes } = this.#options
    const byCause = new Map<string, HeldBytes>()
    for (const { tables } of metadata.current().schema.keyspaces.values()) {
      for (const table of tables.values()) {
        const bytes = heldBytes(table.id)
        for (const cause of bytes === 0 ? [] : this.causesOf(table)) {
          byCause.set(cause.explanation, { ...cause, bytes: bytes + (byCause.get(cause.explanation)?.bytes ?? 0) })
        }
      }
    }
    return [...byCause.values()]
  }

  causesOf(table: TableSchema): Omit<HeldBytes, "bytes">[] {
    return this.#options.policy.holdsOf(table).map((hold) => this.#describe(hold))
  }

  /** The text to append to the error of a read that may have met too many tombstones, or "" if none are held. */
  adviceFor(id: TableId): string {
    const { metadata, policy } = this.#options
    const table = metadata.current().schema.tableById(id)
    const [hold] = table === null ? [] : policy.holdsOf(table).filter(({ reason }) => reason !== "repair")
    if (table === null || hold === undefined) return ""
    const { explanation } = this.#describe(hold)
    return ` (tombstones of ${table.keyspace}.${table.name} cannot be purged, because ${explanation})`
  }

  /** Logs each cause once an hour. Must be called periodically. */
  tick(): void {
    const nowMs = this.#options.clock.monotonicMs()
    if (nowMs - this.#checkedAtMs < CHECK_EVERY_MS) return
    this.#checkedAtMs = nowMs
    const earlier = this.#warnAtMs
    this.#warnAtMs = new Map()
    for (const { reason, bytes, explanation } of this.report()) {
      const dueMs = earlier.get(explanation) ?? nowMs + (reason === "repair" ? REPAIR_WAIT_MS : 0)
      const isDue = nowMs >= dueMs
      this.#warnAtMs.set(explanation, isDue ? nowMs + WARN_EVERY_MS : dueMs)
      if (isDue) this.#options.warn(`About ${bytes} bytes of tombstones cannot be purged, because ${explanation}`)
    }
  }

  #describe({ node, reason }: Hold): Omit<HeldBytes, "bytes"> {
    const { nodes } = this.#options.metadata.current()
    const member = nodes.get(node)
    const endpoint = member === undefined ? `node ${node}` : formatEndpoint(member.listenAddress, member.listenPort)
    // A repair must run on the node that holds the tombstones, and a machine's nodes share their clock.
    const flag =
      member?.machine !== undefined && ["failing", "unscheduled", "clock"].includes(reason) ? " --machine" : ""
    return { endpoint, reason, explanation: `${endpoint} ${EXPLANATIONS[reason]}${flag}` }
  }
}
