// Chooses the replicas that answer each request of one aggregate read. Law L8 (partial-aggregate.ts) holds for any set of
// replicas, and views have no read repair, so every set that meets the consistency level may answer. The cheapest one is
// warm and agrees.
//
// 1. A request goes to as many replicas as the level needs.
// 2. If they differ, or one is cold (it has reached its work limit), the request goes to the spare replicas too.
// 3. The set with the fewest cold replicas, and then the fewest differences, answers. Later requests try it first.
//
// Spares are optional: their failures are ignored, and the read waits for them only briefly.
import { type Consistency, type RequestError, UnavailableError } from "../../../cql/errors.ts"
import type { ReadCommand } from "../../../data/store/read-command.ts"
import type { NodeId } from "../../../runtime/network.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import type { ClusterView } from "../../cluster/cluster-view.ts"
import { isEachQuorum, validateForRead } from "../../cluster/consistency.ts"
import type { Exchanges } from "../../reads/exchanges.ts"
import type { ReadExchange, ReplicaResponse } from "../../reads/read-exchange.ts"
import type { ReadPath } from "../../reads/read-path.ts"
import { type ReadReplicas, chooseReplicasOf, isStagedApart } from "../../reads/read-replicas.ts"
import type { ReplicaLatency } from "../../reads/replica-latency.ts"
import { caughtUpOr } from "../../requests/catch-up.ts"
import type { CoordinatorDeps } from "../../requests/coordinator-deps.ts"
import type { Trace } from "../../requests/trace.ts"
import { type Answer, closestAnswers } from "./closest-answers.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"

const FIRST_SPARE_WAIT_MS = 50
/** Resolving this many differences costs less than another request to a cold spare. */
const FEW_DIFFERENCES = 8

export interface GroupReadParts {
  readonly deps: CoordinatorDeps
  readonly view: ClusterView
  readonly exchanges: Exchanges
  readonly latency: ReplicaLatency
  readonly reads: ReadPath
  /** If set, exactly these replicas are read, whatever the consistency level. */
  readonly nodes?: readonly number[]
}

/** Interprets the responses to one request. */
export interface ResponseFormat<T> {
  decode(response: Buffer): T
  isCold(content: T): boolean
  /** The number of spans or groups in which two responses differ, as far as both reach. */
  differences(a: T, b: T): number
}

export class GroupReplicas {
  readonly parts: GroupReadParts
  readonly consistency: Consistency
  readonly trace: Trace | null
  /** The replicas whose last response was left out, and those whose last response was cold. */
  readonly #passedOver = new Set<NodeId>()
  readonly #cold = new Set<NodeId>()
  /** The spares that have failed or are overdue. */
  readonly #silent = new Set<NodeId>()
  /** It grows with the read's slowest response, so that a long read gains from busy or distant spares too. */
  #spareWaitMs = FIRST_SPARE_WAIT_MS

  /** Throws InvalidRequestError if the consistency level is not valid for reads. */
  constructor(parts: GroupReadParts, consistency: Consistency) {
    validateForRead(consistency)
    this.parts = parts
    this.consistency = consistency
    this.trace = parts.deps.router.tracing.trace
  }

  /**
   * Resolves with responses that meet the consistency level, or with only one if they are identical. If a replica has newer
   * metadata, resolves with null once this node has caught up, and the caller must retry. REQUIRES: the target has one set
   * of live replicas.
   */
  async ask<T>(command: ReadCommand, format: ResponseFormat<T>): Promise<T[] | null> {
    const { deps, view, nodes } = this.parts
    const { keyspace } = command.table
    const { high, low } = command.target.kind === "partition" ? command.target.token : command.target.range.end
    const snapshot = view.snapshot()
    const owners = snapshot.placement(keyspace, high, low).read
    const [{ answers, staleEpoch }, error] = await this.#exchange(command, this.#choose(command.table, owners))
    if (error !== null) {
      if (staleEpoch <= snapshot.epoch || nodes !== undefined) throw error
      await caughtUpOr(deps, staleEpoch, error)
      return null
    }
    const { bytes } = answers[0] as ReplicaResponse
    const common = answers.every((each) => each.bytes.equals(bytes)) ? format.decode(bytes) : null
    if (common !== null && !format.isCold(common)) return [common]
    // After a change of owners, a former one could respond from a range that it no longer keeps up to date.
    if (nodes !== undefined || view.snapshot().ownersEpoch(keyspace) !== snapshot.ownersEpoch(keyspace))
      return answers.map((each) => format.decode(each.bytes))
    return (await this.#improve(command, format, answers, owners)).map(({ content }) => content)
  }

  #choose(table: TableSchema, owners: readonly NodeId[]): ReadReplicas {
    const { view, latency, nodes } = this.parts
    if (nodes !== undefined) return exactly(nodes)
    const sort = (alive: NodeId[], self: NodeId): void => {
      latency.sort(alive, self)
      alive.sort((a, b) => Number(this.#passedOver.has(a)) - Number(this.#passedOver.has(b)))
    }
    const replicas = chooseReplicasOf(view, { sort }, table, owners, this.consistency)
    if (replicas instanceof UnavailableError) throw replicas
    return replicas
  }

  /** Replaces responses with those of spares, where that leaves the read less work. */
  async #improve<T>(
    command: ReadCommand,
    format: ResponseFormat<T>,
    responses: readonly ReplicaResponse[],
    owners: readonly NodeId[],
  ): Promise<Answer<T>[]> {
    const { view } = this.parts
    const isByDataCenter =
      isEachQuorum(this.consistency, view.readReplication(command.table.keyspace)) ||
      isStagedApart(view.snapshot(), command.table)
    const answerOf = ({ node, bytes }: ReplicaResponse): Answer<T> => {
      const content = format.decode(bytes)
      return { node, content, isCold: format.isCold(content), pool: isByDataCenter ? view.dataCenterOf(node) : "" }
    }
    const first = responses.map(answerOf)
    const { content } = first[0] as Answer<T>
    const differences = first.slice(1).reduce((sum, other) => sum + format.differences(content, other.content), 0)
    if (differences === 0 && !first.some(({ isCold }) => isCold)) return first

    const spares = owners
      .filter((node) => view.isAlive(node) && view.counts(node, this.consistency) && !this.#silent.has(node))
      .filter((node) => !first.some((answer) => answer.node === node))
      .filter((node) => differences > FEW_DIFFERENCES || !this.#cold.has(node))
    if (spares.length === 0) return first
    this.trace?.event("Replicas differ or have yet to count their entries, asking the spare replicas")
    const others = (await Promise.all(spares.map((node) => this.#askSpare(command, node)))).flat().map(answerOf)
    const chosen = closestAnswers(first, others, format.differences)
    for (const answer of [...first, ...others]) {
      setMember(this.#passedOver, answer.node, !chosen.includes(answer))
      setMember(this.#cold, answer.node, answer.isCold)
    }
    return chosen
  }

  /** Resolves with the spare's response, or with none. */
  #askSpare(command: ReadCommand, node: NodeId): Promise<ReplicaResponse[]> {
    const { clock } = this.parts.deps
    const waitMs = Math.min(this.#spareWaitMs, ((command.deadlineMs ?? Infinity) - clock.monotonicMs()) / 4)
    return new Promise((resolve, reject) => {
      const timer = clock.after(Math.max(1, Math.ceil(waitMs)), () => {
        this.#silent.add(node)
        resolve([])
      })
      this.#exchange({ ...command, acceptsIncomplete: undefined }, exactly([node])).then(([{ answers }, error]) => {
        clock.cancel(timer)
        setMember(this.#silent, node, error !== null)
        resolve(error === null ? answers : [])
      }, reject)
    })
  }

  #exchange(command: ReadCommand, replicas: ReadReplicas): Promise<[ReadExchange, RequestError | null]> {
    const { deps, exchanges } = this.parts
    return new Promise((resolve) => {
      const exchanged = (exchange: ReadExchange, error: RequestError | null): void => {
        const elapsedMs = deps.clock.monotonicMs() - exchange.startedMs
        if (error === null) this.#spareWaitMs = Math.max(this.#spareWaitMs, 2 * elapsedMs)
        resolve([exchange, error])
      }
      deps.router.tracing.run(this.trace, () => {
        exchanges.start(command, this.consistency, replicas, false, { exchanged })
      })
    })
  }
}

function exactly(nodes: readonly NodeId[]): ReadReplicas {
  return { required: nodes.length, contacts: [...nodes], spares: [] }
}

function setMember(nodes: Set<NodeId>, node: NodeId, isMember: boolean): void {
  if (isMember) nodes.add(node)
  else nodes.delete(node)
}
