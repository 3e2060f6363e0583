// A subscriber's copy of a result. It applies each page twice, by index and by key, and checks that the two agree.
import { expect } from "vitest"
import type { ClientResult } from "../../simulation/cluster/simulated-client.ts"
import { type Row, rowsOf } from "../sql-views/harness/rows.ts"

export class SubscriberCopy {
  rows: Row[] = []
  key: string[] | null = null
  pagingState: Buffer | null = null
  readonly #byKey = new Map<string, Row>()

  /** Returns the page's operations, without the final `progress`. */
  apply(page: ClientResult): string[] {
    const changes = rowsOf(page)
    expect(changes.map(({ op }) => op).join(" ")).toMatch(/^(reset )?(delete )*(upsert )*progress$/)
    for (const { op, op_from: from, op_to: to, op_key: key, ...row } of changes) {
      if (op === "reset") {
        this.rows = []
        this.#byKey.clear()
        this.key = JSON.parse(String(key)) as string[] | null
      }
      const removed = from === null ? undefined : this.rows.splice(Number(from), 1)[0]
      if (to !== null) this.rows.splice(Number(to), 0, row)
      if (op === "upsert") this.#byKey.set(this.#keyOf(row), row)
      if (op !== "delete") continue
      expect(row).toEqual(removed)
      this.#byKey.delete(this.#keyOf(row))
    }
    if (this.key !== null) {
      expect(this.#byKey.size).toBe(this.rows.length)
      expect(this.rows.every((row) => this.#byKey.get(this.#keyOf(row)) === row)).toBe(true)
    }
    expect(page.pagingState).not.toBeNull()
    this.pagingState = page.pagingState
    return changes.slice(0, -1).map(({ op }) => String(op))
  }

  #keyOf(row: Row): string {
    return JSON.stringify(this.key?.map((name) => row[name]) ?? [])
  }
}
