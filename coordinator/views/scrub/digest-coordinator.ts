// Takes all owners of a view through the steps of a digest comparison (view-digests.ts). One comparison runs at a time
// for each purpose, which bounds the memory that many views need.
//
// INVARIANT: a step begins only when every owner has finished the one before, with the task that it opened first. A
// node that has restarted has lost sums, and so fails the comparison.
import { maxOf, minOf } from "../../../data/support/arrays.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { reportIfBug } from "../../../runtime/bugs.ts"
import type { NodeId } from "../../../runtime/network.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { scopeOwnersOf } from "../../cluster/range-ownership.ts"
import { bucketsText } from "../../cluster/ring-buckets.ts"
import { SCRUB_REQUEST } from "../../requests/scrub-messages.ts"
import { NotAgreedError } from "./agreed-row.ts"
import {
  ABANDONED_MS,
  ACTIVITY,
  type ComparisonSpec,
  type DigestDeps,
  PURPOSE,
  type StepRequest,
  type StepResponse,
  type WantRequest,
  type WantResponse,
  interruptedError,
  jsonOf,
  poll,
  request,
} from "./digest-protocol.ts"
import { type ScrubBuckets, WHOLE_VIEW } from "./digest-scope.ts"
import { LeafSet, depthFor } from "./leaves.ts"

/** The size of a small compressed row. Overestimating the number of rows only makes the leaves smaller. */
const ROW_DISK_BYTES = 32

interface Run {
  readonly spec: ComparisonSpec
  wantedMs: number
}

/** Returns the node that coordinates the comparisons of the view. */
export function coordinatorOf(snapshot: Snapshot, view: TableSchema): NodeId {
  return minOf(scopeOwnersOf(snapshot, view))
}

export class DigestCoordinator {
  readonly #deps: DigestDeps
  /** The running comparisons, by purpose. */
  readonly #runs = new Map<string, Run>()
  #lastFailure: WantResponse | null = null
  #lastId = 0

  constructor(deps: DigestDeps) {
    this.#deps = deps
  }

  /** Runs a comparison that begins after this call, and resolves with its id. Rejects with NotAgreedError. */
  async compare(
    purpose: string,
    view: TableSchema,
    buckets: ScrubBuckets,
    shouldContinue: () => boolean,
  ): Promise<string> {
    return poll(this.#deps.clock, shouldContinue, async () => {
      if (this.#runs.has(purpose)) return null
      const run = this.#newRun(purpose, view, buckets)
      await this.#drive(run, view, shouldContinue)
      return run.spec.id
    })
  }

  /** Serves a node that wants a comparison of the whole view. All nodes that ask while it runs use it. */
  want({ purpose, view: viewId, epoch, id }: WantRequest): WantResponse {
    const { clock, metadata, reportBug } = this.#deps
    const running = this.#runs.get(purpose)
    if (running?.spec.view === viewId && (id ?? running.spec.id) === running.spec.id) {
      running.wantedMs = clock.monotonicMs()
      return { id: running.spec.id }
    }
    if (id !== null) return { id: null, error: this.#lastFailure?.id === id ? this.#lastFailure.error : undefined }
    const view = metadata.current().schema.tableById(viewId)
    if (running !== undefined || view === null || metadata.current().epoch < epoch) return { id: null }
    const run = this.#newRun(purpose, view, WHOLE_VIEW)
    this.#drive(run, view, () => clock.monotonicMs() - run.wantedMs < ABANDONED_MS).catch((error: Error) => {
      this.#lastFailure = { id: run.spec.id, error: error.message }
      reportIfBug(error, reportBug, ACTIVITY)
    })
    return { id: run.spec.id }
  }

  #newRun(purpose: string, view: TableSchema, { ofBase, ofView }: ScrubBuckets): Run {
    const { self, incarnation, metadata, clock, store, entries, sizes } = this.#deps
    const base = entries.baseOf(view)
    const rows = [base, view].map(({ id }) => {
      const { memtableRows, diskBytes } = store().stats(id)
      return memtableRows + diskBytes / ROW_DISK_BYTES
    })
    const spec: ComparisonSpec = {
      id: `${self} ${incarnation} ${++this.#lastId}`,
      purpose,
      view: view.id,
      epoch: metadata.current().epoch,
      ofBase: bucketsText(ofBase),
      ofView: bucketsText(ofView),
      depth: depthFor(maxOf(rows) / sizes.scrubLeafRows),
      cutSeconds: entries.purgeableBefore(view),
      ...(purpose === PURPOSE.background && { startMicros: clock.nowMicros() }),
    }
    return { spec, wantedMs: clock.monotonicMs() }
  }

  async #drive(run: Run, view: TableSchema, shouldContinue: () => boolean): Promise<void> {
    const { spec } = run
    const { id } = spec
    const { clock, metadata } = this.#deps
    const owners = scopeOwnersOf(metadata.current(), view)
    const tasks = new Map<NodeId, string>()
    const leaves = new LeafSet(spec.depth)
    // Nodes that have finished a step are asked again, so that they keep their tasks while others are still working.
    const onAll = (step: StepRequest): Promise<true> =>
      poll(clock, shouldContinue, async () => {
        const payload = jsonOf(step)
        const areDone = owners.map(async (node) => {
          const { task, leaves: differing = "" } = await this.#ask(node, payload)
          if (task === undefined) return false
          if ((tasks.get(node) ?? task) !== task) throw interruptedError()
          tasks.set(node, task)
          leaves.addText(differing)
          return true
        })
        return (await Promise.all(areDone)).includes(false) ? null : true
      })
    this.#runs.set(spec.purpose, run)
    try {
      await onAll({ step: "open", id, spec })
      await onAll({ step: "scan", id })
      await onAll({ step: "compare", id })
      await onAll({ step: "finish", id, leaves: leaves.text })
    } catch (error) {
      // A node that misses this drops its task when it is no longer asked for it.
      void Promise.allSettled(owners.map((node) => this.#ask(node, jsonOf({ step: "abort", id }))))
      throw error
    } finally {
      this.#runs.delete(spec.purpose)
    }
  }

  async #ask(node: NodeId, payload: Buffer): Promise<StepResponse> {
    const answer = await request(this.#deps, node, SCRUB_REQUEST.digestStep, payload)
    const response = JSON.parse(answer.toString()) as StepResponse
    if (response.error !== undefined) throw new NotAgreedError(response.error)
    return response
  }
}
