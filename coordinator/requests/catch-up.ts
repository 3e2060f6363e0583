// "My metadata is behind": whoever meets a newer epoch than its own waits for it here, and then goes on.
import type { RequestError } from "../../cql/errors.ts"
import { Buffer, type Maybe, isPromise } from "../../runtime/pure.ts"
import type { Epoch } from "../../data/schema.ts"
import { MetadataUnavailableError } from "../cluster/cluster-metadata.ts"
import type { CoordinatorDeps } from "./coordinator-deps.ts"
import type { Message, MessageHandler } from "./messages.ts"
import type { WaitingRequest } from "./waiting-requests.ts"

export type CatchUpDeps = Pick<CoordinatorDeps, "metadata" | "clock">

/** Nothing when this node has the epoch. Else it resolves when it has, or rejects with MetadataUnavailableError after `patienceMs`. */
export function caughtUp({ metadata, clock }: CatchUpDeps, epoch: Epoch, patienceMs: number): Maybe<void> {
  return metadata.current().epoch >= epoch ? undefined : metadata.waitFor(epoch, clock.monotonicMs() + patienceMs)
}

/** For a read that a replica refused with `refusal` because this node is behind: throws that when the epoch does not come in time. */
export async function caughtUpOr(
  deps: CatchUpDeps & Pick<CoordinatorDeps, "timeouts">,
  epoch: Epoch,
  refusal: RequestError,
): Promise<void> {
  try {
    await caughtUp(deps, epoch, deps.timeouts.readMs)
  } catch (error) {
    throw error instanceof MetadataUnavailableError ? refusal : error
  }
}

/** Goes on with `then` when this node has the epoch, at once if it can, or with `late` when it does not come in time. */
export function onceCaughtUp(
  deps: CatchUpDeps,
  epoch: Epoch,
  patienceMs: number,
  then: () => void,
  late: (error: unknown) => void,
): void {
  const waiting = caughtUp(deps, epoch, patienceMs)
  if (isPromise(waiting)) waiting.then(then, late)
  else then()
}

/**
 * A handler of messages that need a metadata epoch: `handle` is called when this node has it, `late` when it does not come in
 * time, or too much waits already. A message that has to wait is copied, and dropped when its sender has given up meanwhile.
 */
export function afterCatchUp(
  deps: CatchUpDeps & Pick<CoordinatorDeps, "waiting">,
  epochOf: (message: Message) => Epoch,
  patienceMs: number,
  handle: MessageHandler,
  late: (message: Message, error: unknown) => void,
): MessageHandler {
  return (message) => {
    const epoch = epochOf(message)
    if (deps.metadata.current().epoch >= epoch) {
      handle(message)
      return
    }
    let waiting: WaitingRequest
    try {
      deps.waiting.admit(message)
      waiting = deps.waiting.begin(message)
    } catch (error) {
      late(message, error)
      return
    }
    const own: Message = { ...message, bytes: Buffer.from(message.bytes) }
    const goOn = (): void => {
      const { leftMs } = waiting
      // What is left of its patience is for the waits that may follow.
      if (waiting.end()) handle(leftMs === Infinity ? own : { ...own, patienceMs: Math.ceil(leftMs) })
    }
    onceCaughtUp(deps, epoch, patienceMs, goOn, (error) => {
      if (waiting.end()) late(own, error)
    })
  }
}

/** Of requests whose payload begins with it. */
export function epochNeeded({ bytes, at }: Message): Epoch {
  return bytes.readUInt32BE(at)
}
