// Lets a data centre that is new to a range fetch it once. The range's first new replica in the centre, its fetcher, streams it
// from the other centres. The other new replicas stream it from the fetcher (docs/internals/streaming.md).
//
// A node fetches its own ranges of a table before it waits for any other node's. Nodes wait for each other only if they
// copy the same tables in the same order, so no two can wait for each other.
import type { Epoch, TableId, TableSchema } from "../../data/schema/schema.ts"
import type { TokenRange } from "../../data/ring/topology.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import { Buffer } from "../../runtime/pure.ts"
import { incompleteIn } from "../cluster/cluster-damage.ts"
import type { ClusterMetadata, Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { isUpgradedTo } from "../cluster/release.ts"
import { SCRUB_REQUEST, type ScrubMessages } from "../requests/scrub-messages.ts"

const POLL_MS = 200
const TIMEOUT_MS = 2000

export interface CentreRelayDeps {
  readonly self: NodeId
  readonly clock: Clock
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly messages: ScrubMessages
}

/** One node's part in the relay, for one attempt at the copy step. */
export interface Relay {
  /** Whether another node fetches the range. */
  isRelayed(table: TableSchema, range: TokenRange): boolean
  /** Records that the ranges of the table which this node fetches are durable. */
  fetched(table: TableId): void
  /** Waits until the range's fetcher has it, and returns that node. Returns null if the range must come from abroad. */
  sourceOf(table: TableSchema, range: TokenRange): Promise<NodeId | null>
}

/** What a node streams in a copy step. Serialized as JSON, as the response to SCRUB_REQUEST.fetched. */
interface Progress {
  readonly ringEpoch: Epoch
  readonly schemaEpoch: Epoch
  readonly tables: TableId[]
}

export class CentreRelay {
  readonly #deps: CentreRelayDeps
  #progress: Progress | null = null

  /** REQUIRES: the router has not started. */
  constructor(deps: CentreRelayDeps) {
    this.#deps = deps
    deps.messages.answer(SCRUB_REQUEST.fetched, async () => Buffer.from(JSON.stringify(this.#progress)))
  }

  /** Begins the copy step that was planned at `snapshot`. */
  begin(snapshot: Snapshot, shouldContinue: () => boolean): Relay {
    const { self, clock, metadata, liveness } = this.#deps
    const own: Progress = { ringEpoch: snapshot.ringEpoch, schemaEpoch: snapshot.schemaEpoch, tables: [] }
    this.#progress = own
    const known = new Map<NodeId, Progress | null>()
    const sourceOf = async (table: TableSchema, range: TokenRange): Promise<NodeId | null> => {
      const fetcher = fetcherOf(snapshot, self, table, range)
      for (; fetcher !== self && shouldContinue(); await clock.sleep(POLL_MS)) {
        const { damage, move } = metadata.current()
        if (!liveness.isAlive(fetcher) || incompleteIn(damage.of(table), range).includes(fetcher)) return null
        // A fetcher that has restarted after its copy has no progress to report.
        const isDone = move?.done.includes(fetcher) === true
        if (known.get(fetcher)?.tables.includes(table.id) !== true) known.set(fetcher, await this.#ask(fetcher, own))
        const theirs = known.get(fetcher) ?? null
        if (theirs !== null && (theirs.ringEpoch !== own.ringEpoch || theirs.schemaEpoch !== own.schemaEpoch))
          return null
        if (theirs?.tables.includes(table.id) === true) return fetcher
        if (isDone) return null
      }
      return null
    }
    return {
      isRelayed: (table, range) => fetcherOf(snapshot, self, table, range) !== self,
      fetched: (table) => void own.tables.push(table),
      sourceOf,
    }
  }

  /** Resolves with null if the node does not respond, or has not begun this step yet. */
  async #ask(node: NodeId, own: Progress): Promise<Progress | null> {
    const response = await this.#deps.messages.ask(node, SCRUB_REQUEST.fetched, Buffer.alloc(0), TIMEOUT_MS)
    const theirs = response && (JSON.parse(response.payload.toString()) as Progress | null)
    const since = this.#deps.metadata.current().move?.since ?? own.ringEpoch
    return theirs !== null && theirs.ringEpoch >= since ? theirs : null
  }
}

/** Returns `self` if its centre already has a replica of the range, which then is among the ordinary sources. */
function fetcherOf(snapshot: Snapshot, self: NodeId, { keyspace }: TableSchema, { end }: TokenRange): NodeId {
  if (!isUpgradedTo("0.10.0", snapshot) || snapshot.replication(keyspace).kind !== "networkTopology") return self
  const { read, pending } = snapshot.placement(keyspace, end.high, end.low)
  const isHome = (node: NodeId): boolean => snapshot.home.nodes.has(node)
  return read.some(isHome) ? self : (pending.find(isHome) ?? self)
}
