// Sends the requests of a deployment's page to the node that served it (cli/console). It keeps no password.
import { SESSION_HEADER } from "../../cli/console/health-types.ts"
import { resultOf } from "../frame/connection.ts"
import type { AcceptedLogin } from "../frame/login.ts"

const TIMEOUT_MS = 300_000

export class NodeSession {
  #id = ""

  setLogin(login: AcceptedLogin | null): void {
    const headers = { [SESSION_HEADER]: this.#id }
    // If this request is lost, the session expires.
    if (this.#id !== "") fetch("/console/logout", { method: "POST", headers, keepalive: true }).catch(() => null)
    this.#id = login?.session ?? ""
  }

  async request<Result>(
    method: "GET" | "POST",
    path: string,
    body: object = {},
    signal?: AbortSignal,
  ): Promise<Result> {
    const timeout = AbortSignal.timeout(TIMEOUT_MS)
    const response = await fetch(path, {
      method,
      headers: { [SESSION_HEADER]: this.#id },
      ...(method === "POST" ? { body: JSON.stringify(body) } : {}),
      signal: signal === undefined ? timeout : AbortSignal.any([signal, timeout]),
    }).catch((cause: unknown) => {
      const mayHaveEffect = path === "/console/query" || path === "/console/cancel-operation"
      const doubt = mayHaveEffect ? ", so the request may or may not have taken effect" : ""
      throw new Error(`the node does not respond${doubt}`, { cause })
    })
    return resultOf(response)
  }
}
