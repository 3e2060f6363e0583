// Runs the steps of load-steps.ts on any node. A step can take hours, so a node answers "pending" after a few seconds,
// and the caller repeats its request.
import { type CallDeps, Calls } from "../../coordinator/requests/calls.ts"
import { VERB } from "../../coordinator/requests/messages.ts"
import { reportIfBug } from "../../runtime/bugs.ts"
import { resultWithin } from "../../runtime/clock.ts"
import { LANE, type NodeId } from "../../runtime/network.ts"
import { Buffer } from "../../runtime/pure.ts"
import { LOAD_STEPS, type StepParts } from "./load-steps.ts"

const PENDING_MS = 3000
const TIMEOUT_MS = 10_000
const FLAG_REPEATED = 1

type Steps = typeof LOAD_STEPS
type Answer = { readonly result: unknown } | "pending"

export class LoadPeers {
  readonly #deps: CallDeps
  readonly #node: () => StepParts
  readonly #calls: Calls<Answer>
  /** By the text of the request. */
  readonly #running = new Map<string, Promise<Answer>>()
  /** By caller and request, until the result is sent, because a step may end between two requests. */
  readonly #unanswered = new Map<string, Promise<Answer>>()

  /** REQUIRES: the router has not started. */
  constructor(deps: CallDeps, node: () => StepParts) {
    const { router, clock } = (this.#deps = deps)
    this.#node = node
    this.#calls = new Calls(
      deps,
      VERB.loadStepAnswer,
      ({ bytes, at }) => JSON.parse(bytes.toString("utf8", at)) as Answer,
    )
    router.handle(VERB.loadStep, ({ from, flags, requestId, bytes, at }) => {
      const request = bytes.toString("utf8", at)
      const key = `${from} ${request}`
      const step = (flags === FLAG_REPEATED ? this.#unanswered.get(key) : undefined) ?? this.#join(request)
      this.#unanswered.set(key, step)
      void resultWithin(clock, PENDING_MS, step, "pending").then((answer) => {
        if (answer !== "pending") this.#unanswered.delete(key)
        router.begin(VERB.loadStepAnswer, 0, requestId).bytes(Buffer.from(JSON.stringify(answer)))
        return router.send(from, LANE.bulk)
      })
    })
  }

  /** Resolves with null if the node does not respond, or if the step fails, which that node logs. */
  async ask<Step extends keyof Steps>(
    node: NodeId,
    step: Step,
    argument: Parameters<Steps[Step]>[1],
  ): Promise<Awaited<ReturnType<Steps[Step]>> | null> {
    const { self, heartbeats } = this.#node()
    const request = JSON.stringify([step, argument])
    let flags = 0
    const write = (id: number): void =>
      this.#deps.router.begin(VERB.loadStep, flags, id, TIMEOUT_MS).bytes(Buffer.from(request))
    const options = { isHopeless: () => !heartbeats.isAlive(node) }
    for (; ; flags = FLAG_REPEATED) {
      const answer = await (node === self ? this.#join(request) : this.#calls.call(node, TIMEOUT_MS, write, options))
      if (answer !== "pending") return (answer?.result ?? null) as Awaited<ReturnType<Steps[Step]>> | null
    }
  }

  #join(request: string): Promise<Answer> {
    const running = this.#running.get(request) ?? this.#run(request).finally(() => this.#running.delete(request))
    this.#running.set(request, running)
    return running
  }

  async #run(request: string): Promise<Answer> {
    try {
      const [step, argument] = JSON.parse(request) as [keyof Steps, never]
      return { result: await LOAD_STEPS[step](this.#node(), argument) }
    } catch (error) {
      reportIfBug(error, this.#deps.reportBug, "A step of a load")
      this.#node().log.warn(`A step of a load failed: ${String(error)}`)
      return { result: null }
    }
  }
}
