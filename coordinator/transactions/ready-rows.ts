// The rows of `$ready_views`. Each key states a fact that stays true, so a node remembers those that it has seen.
import { Buffer } from "../../runtime/pure.ts"
import type { Quorums } from "./quorums.ts"
import { EMPTY, StateRows, partitionCommand, stateMutation } from "./state-rows.ts"

export class ReadyRows {
  readonly #known = new Set<string>()

  isKnown(key: string): boolean {
    return this.#known.has(key)
  }

  async has(quorums: Quorums, key: string): Promise<boolean> {
    if (this.#known.has(key)) return true
    const [table, found] = [quorums.table("$ready_views"), new StateRows()]
    await quorums.read(partitionCommand(table, Buffer.from(key), null, quorums.nowSeconds), found)
    if (found.rows.length > 0) this.#known.add(key)
    return found.rows.length > 0
  }

  async add(quorums: Quorums, key: string): Promise<void> {
    const timestamp = quorums.deps.coordinator.timestamps.nextMicros()
    const row = { key: Buffer.from(key), clustering: EMPTY, timestamp }
    await quorums.write(stateMutation(quorums.table("$ready_views"), row, EMPTY, 0), { isSynced: true })
    this.#known.add(key)
  }
}
