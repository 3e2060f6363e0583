// The part of WAIT FOR VIEW that waits for one stage. Under load the marks never run out, so it waits for those that
// each replica has when it is first asked. It does so twice, because an update that was already in flight may write an
// older result after another replica has finished. A replica holds each request, and responds as soon as its marks end.
import type { TableSchema } from "../../../data/schema.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { ownersOf } from "../../cluster/range-ownership.ts"
import type { Ticket, WaitRequest, WaitResponse } from "../stages/stages.ts"
import type { Responses } from "./node-reports.ts"

export type PollStages = (request: WaitRequest) => Promise<Responses<WaitResponse>>

export class StageWait {
  readonly #result: TableSchema
  readonly #poll: PollStages
  #tickets: Record<number, Ticket | null> = {}
  #roundsLeft = 2

  constructor(result: TableSchema, poll: PollStages) {
    this.#result = result
    this.#poll = poll
  }

  /** Resolves with a description of what is still being waited for, or null if the wait is over. */
  async missing(snapshot: Snapshot, holdMs: () => number): Promise<string | null> {
    for (; this.#roundsLeft > 0; this.#roundsLeft--) {
      const responses = await this.#poll({ result: this.#result.id, tickets: this.#tickets, holdMs: holdMs() })
      const causes: string[] = []
      for (const node of ownersOf(snapshot, this.#result.keyspace)) {
        const { ticket, obstacle } = responses.get(node) ?? { ticket: null, obstacle: "does not respond" }
        if (ticket !== null) this.#tickets[node] = ticket
        if (obstacle !== null) causes.push(`${snapshot.nodes.get(node)?.listenAddress} ${obstacle}`)
      }
      if (causes.length > 0) return causes.join(", ")
      this.#tickets = {}
    }
    return null
  }
}
