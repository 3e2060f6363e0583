// The console's sessions. Each is one logged-in CQL connection under a random id, and ends with that connection. The
// page keeps the id in memory and sends it in a header. There is no cookie that another site's request could carry.
import { randomBytes } from "node:crypto"
import { ControlError } from "../local/control/route.ts"

export interface Session {
  readonly role: string
  /** The node checked CIDR rules against this address, so the session is valid from no other. */
  readonly address: string
  readonly connection: { readonly isClosed: boolean; close(): void }
}

export const SESSION_LIMITS = { total: 200, perRole: 20, idleMs: 30 * 60_000, ageMs: 12 * 3_600_000 }

export class Sessions<Kept extends Session> {
  /** In the order of their last use. */
  readonly #entries = new Map<string, { readonly session: Kept; readonly startMs: number; readonly usedMs: number }>()
  readonly #nowMs: () => number

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** Returns the new id. A role can displace only its own sessions. */
  add(session: Kept): string {
    this.expire()
    const own = [...this.#entries.values()].filter((each) => each.session.role === session.role)
    if (own.length >= SESSION_LIMITS.perRole || this.#entries.size >= SESSION_LIMITS.total) {
      ;(own[0]?.session ?? session).connection.close()
      if (own.length === 0) throw new ControlError(503, "this node's console has too many sessions")
    }
    const id = randomBytes(32).toString("base64url")
    this.#entries.set(id, { session, startMs: this.#nowMs(), usedMs: this.#nowMs() })
    return id
  }

  use(id: string, address: string): Kept {
    this.expire()
    const entry = this.#entries.get(id)
    if (entry?.session.address !== address)
      throw new ControlError(401, id === "" ? "this cluster requires a login" : "the session has ended: log in again")
    this.#entries.delete(id)
    this.#entries.set(id, { ...entry, usedMs: this.#nowMs() })
    return entry.session
  }

  expire(nowMs = this.#nowMs()): void {
    for (const [id, { session, startMs, usedMs }] of this.#entries) {
      if (nowMs - usedMs > SESSION_LIMITS.idleMs || nowMs - startMs > SESSION_LIMITS.ageMs) session.connection.close()
      if (session.connection.isClosed) this.#entries.delete(id)
    }
  }
}
