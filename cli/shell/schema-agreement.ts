// Waits after a schema change until every node has it, as cqlsh's driver does. Belvedere acknowledges a change only
// then, so the first check succeeds. Cassandra acknowledges it earlier, and the script's next statement could fail.
import { setTimeout as sleep } from "node:timers/promises"
import { type Result, ServerError } from "../client/response.ts"

const POLL_MS = 200
const TIMEOUT_MS = 10_000

export class SchemaAgreement {
  readonly #query: (text: string) => Promise<Pick<Result, "rows">>
  readonly #timeoutMs: number
  /** The outdated versions at the last timeout. A node that is down keeps its version, and must delay only one change. */
  #abandoned: ReadonlySet<string> = new Set()

  constructor(query: (text: string) => Promise<Pick<Result, "rows">>, timeoutMs = TIMEOUT_MS) {
    this.#query = query
    this.#timeoutMs = timeoutMs
  }

  /** Resolves with false if the nodes still disagree at the timeout. */
  async wait(): Promise<boolean> {
    const deadlineMs = performance.now() + this.#timeoutMs
    for (;;) {
      const [local] = await this.#versionsIn("system.local")
      const outdated = (await this.#versionsIn("system.peers")).filter((version) => version !== local)
      if (local === undefined || outdated.every((version) => this.#abandoned.has(version))) return true
      if (performance.now() >= deadlineMs) {
        this.#abandoned = new Set(outdated)
        return false
      }
      await sleep(POLL_MS)
    }
  }

  async #versionsIn(table: string): Promise<string[]> {
    const { rows } = await this.#query(`SELECT schema_version FROM ${table}`).catch((error: unknown) => {
      // The change itself succeeded, so a refused check must not be reported as its failure.
      if (error instanceof ServerError) return { rows: [] }
      throw error
    })
    return rows.flatMap(([version]) => version?.toString("hex") ?? [])
  }
}
