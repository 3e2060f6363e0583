// What only a node itself knows of views, and how the others ask for it: its backlog, its scrubs, the progress of its shares of jobs.
import type { TableId } from "../../../data/schema.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { Mismatch } from "../../cluster/view-jobs.ts"
import type { ViewBacklog } from "../outbox/backlog.ts"
import type { Question } from "../scrub/scrub-messages.ts"
import type { ViewManager } from "../view-manager.ts"
import { allViews } from "../state/view-state.ts"
import type { ShareDeps, ShareReport } from "./job-share.ts"

const ASK_TIMEOUT_MS = 2000

export interface ViewReport extends ViewBacklog {
  /** Of the last whole pass of the background scrub over the base table's views; 0: there was none. */
  readonly scrubbedAtMicros: number
  /** Found in this node's entries since it started, by scrubs and jobs that mend. */
  readonly mismatches: Readonly<Record<Mismatch, number>>
  /** Entries that wait to be replaced. */
  readonly held: number
  /** Rows that were left out here because an expression failed. Absent in the reports of older nodes. */
  readonly failedRows?: number
  /** Of a view that is not immediate: a file of it was left aside here since the last refresh began. */
  readonly hasLostFiles?: boolean
}

/** JSON. */
export interface NodeReport {
  readonly incarnation: number
  /** See Outbox.lastVersion. */
  readonly lastVersion: number
  readonly views: Readonly<Record<TableId, ViewReport>>
  /** By job id. */
  readonly shares: Readonly<Record<string, ShareReport>>
}

/** By node; null: it has not answered. */
export type Answers<T> = ReadonlyMap<number, T | null>

export interface ReportDeps extends ShareDeps {
  readonly incarnation: number
  readonly views: ViewManager
}

export function ownReport(
  { incarnation, metadata, views, scrubber }: ReportDeps,
  shares: NodeReport["shares"],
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
    shares: { ...views.buildProgress(), ...scrubber.progress(), ...shares },
  }
}

/** One kind of question to all nodes, in JSON. */
export class Survey<Asked, Answer> {
  readonly #deps: ShareDeps
  readonly #kind: Question

  /** `answer`: what this node says. */
  constructor(deps: ShareDeps, kind: Question, answer: (asked: Asked) => Answer) {
    this.#deps = deps
    this.#kind = kind
    deps.scrubber.messages.answer(kind, async (payload) =>
      Buffer.from(JSON.stringify(answer(JSON.parse(payload.toString()) as Asked))),
    )
  }

  async ask(asked: Asked): Promise<Answers<Answer>> {
    const { self, metadata, liveness, scrubber } = this.#deps
    const payload = Buffer.from(JSON.stringify(asked))
    const askOne = async (node: number): Promise<[number, Answer | null]> => {
      const answer =
        node === self || liveness.isAlive(node)
          ? await scrubber.messages.ask(node, this.#kind, payload, ASK_TIMEOUT_MS)
          : null
      return [node, answer === null ? null : (JSON.parse(answer.payload.toString()) as Answer)]
    }
    return new Map(await Promise.all([...metadata.current().nodes.keys()].map(askOne)))
  }
}
