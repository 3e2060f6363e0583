// The view state that only each node knows about itself, and the broadcast request by which any node collects that
// state from the whole cluster. The state consists of the node's undelivered view updates, the results of its view
// scrubs (comparisons of views with their base tables), and the progress of its tasks (its parts of cluster-wide view
// jobs).
import type { TableId } from "../../../data/schema.ts"
import { Buffer, type MaybePromise } from "../../../runtime/pure.ts"
import type { Mismatch } from "../../cluster/view-jobs.ts"
import type { ScrubRequestKind } from "../../requests/scrub-messages.ts"
import type { CountProgress } from "../omissions/omitted-rows.ts"
import type { ViewBacklog } from "../outbox/backlog.ts"
import type { StageReport } from "../stages/stages.ts"
import { allViews } from "../state/view-state.ts"
import type { ViewManager } from "../view-manager.ts"
import type { TaskDeps, TaskReport } from "./job-task.ts"
import type { NodeTotals, TotalsReport } from "../totals/node-totals.ts"

const REQUEST_TIMEOUT_MS = 2000

/** One node's report on one view. Serialized as JSON; property names are part of the format. */
export interface ViewReport extends ViewBacklog {
  /** When the background scrub last finished a full pass over the base table's views, or 0 if it never has. */
  readonly scrubbedAtMicros: number
  /** The mismatches that scrubs and repairing jobs have found in this node's entries since it started. */
  readonly mismatches: Readonly<Record<Mismatch, number>>
  /** The number of wrong entries that are waiting to be replaced. */
  readonly held: number
  /** The number of rows that this node left out of the view because an expression failed. Older releases omit it. */
  readonly failedRows?: number
  /**
   * Whether this node has quarantined an SSTable of the view since the last refresh began. It matters only for views
   * that are updated by refreshes and not by every write.
   */
  readonly hasLostFiles?: boolean
}

/** One node's report on all views. Serialized as JSON; property names are part of the format. */
export interface NodeReport {
  readonly incarnation: number
  /** The latest version that the node's outbox has assigned to a pending view update (`Outbox.lastVersion`). */
  readonly lastVersion: number
  readonly views: Readonly<Record<TableId, ViewReport>>
  /** By the id of the result table. Older releases omit it. */
  readonly stages?: Readonly<Record<TableId, StageReport>>
  /** Older releases omit it. */
  readonly totals?: Readonly<Record<TableId, TotalsReport>>
  /** How far the node has counted the rows that views omit. Older releases omit it. */
  readonly omissions?: CountProgress
  /** The progress of the node's task in each job, by job id. */
  readonly shares: Readonly<Record<string, TaskReport>>
}

/** Responses by node id. The value is null for a node that did not respond. */
export type Responses<T> = ReadonlyMap<number, T | null>

export interface ReportDeps extends TaskDeps {
  readonly incarnation: number
  readonly views: ViewManager
  readonly totals: NodeTotals
}

export function ownReport(
  { incarnation, metadata, views, scrubber, stages, totals, omittedRows }: ReportDeps,
  tasks: NodeReport["shares"],
  hasLostFiles: (view: TableId) => boolean = () => false,
): NodeReport {
  const backlogOf = views.backlogs()
  const reports = allViews(metadata.current()).map((view): [TableId, ViewReport] => {
    const { endedAtMicros, held } = scrubber.status(view)
    const found = { held, mismatches: scrubber.walk.foundIn(view.id), hasLostFiles: hasLostFiles(view.id) }
    const failedRows = views.failedRows.of(view.id)
    return [view.id, { ...backlogOf(view), ...found, failedRows, scrubbedAtMicros: endedAtMicros }]
  })
  return {
    incarnation,
    lastVersion: views.lastVersion,
    views: Object.fromEntries(reports),
    stages: stages.reports(),
    totals: totals.reports(),
    omissions: omittedRows.progress,
    shares: { ...stages.progress(), ...views.buildProgress(), ...scrubber.progress(), ...tasks },
  }
}

/**
 * Sends one kind of JSON request to all nodes and collects their responses. It also serves that request on this node.
 */
export class Broadcast<TRequest, TResponse> {
  readonly #deps: TaskDeps
  readonly #kind: ScrubRequestKind

  /** `answer` computes this node's response to a request. */
  constructor(deps: TaskDeps, kind: ScrubRequestKind, answer: (asked: TRequest) => MaybePromise<TResponse>) {
    this.#deps = deps
    this.#kind = kind
    deps.messages.answer(kind, async (payload) =>
      Buffer.from(JSON.stringify(await answer(JSON.parse(payload.toString()) as TRequest))),
    )
  }

  async ask(asked: TRequest): Promise<Responses<TResponse>> {
    const nodes = [...this.#deps.metadata.current().nodes.keys()]
    return new Map(await Promise.all(nodes.map(async (node) => [node, await this.askOne(node, asked)] as const)))
  }

  /** Resolves with null if the node is down or does not respond. */
  async askOne(node: number, asked: TRequest): Promise<TResponse | null> {
    const { self, liveness, messages } = this.#deps
    if (node !== self && !liveness.isAlive(node)) return null
    const answer = await messages.ask(node, this.#kind, Buffer.from(JSON.stringify(asked)), REQUEST_TIMEOUT_MS)
    return answer === null ? null : (JSON.parse(answer.payload.toString()) as TResponse)
  }
}
