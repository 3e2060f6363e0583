// Writes whose only replica is this node: applied and answered in one synchronous step, without a request record. Nothing is
// allocated when the store is done at once.
import { type Consistency, WriteFailureError, type WriteType } from "../../cql/errors.ts"
import { requestErrorOf } from "../../cql/unexpected.ts"
import type { Epoch } from "../../data/schema.ts"
import { type Maybe, isPromise } from "../../runtime/pure.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import type { Completion } from "../requests/coordinator.ts"
import { FAILURE } from "../requests/failure.ts"
import { type LocalWrites, MADE_NOW } from "./local-writes.ts"

export class LoneWrites {
  readonly #local: LocalWrites
  readonly #view: ClusterView

  constructor(local: LocalWrites, view: ClusterView) {
    this.#local = local
    this.#view = view
  }

  /** `readAt`: as Coordinator.write. */
  write(mutation: Buffer, readAt: Epoch, consistency: Consistency, writeType: WriteType, completion: Completion): void {
    let applied: Maybe<boolean>
    try {
      applied = this.#local.applyAt(consistency, mutation, readAt === 0 ? MADE_NOW : readAt, "client")
    } catch (error) {
      this.#fail(error, consistency, writeType, completion)
      return
    }
    // What a TRUNCATE overtook came before it: it is done, too.
    if (!isPromise(applied)) completion.done(null)
    else applied.then(() => completion.done(null), (error: unknown) => this.#fail(error, consistency, writeType, completion))
  }

  #fail(error: unknown, consistency: Consistency, writeType: WriteType, completion: Completion): void {
    const failure = { address: this.#view.addressOf(this.#view.self), code: FAILURE.unknown }
    completion.done(requestErrorOf(error) ?? new WriteFailureError(consistency, 0, 1, [failure], writeType))
  }
}
