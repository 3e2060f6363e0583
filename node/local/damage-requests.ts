// Carries a file fault (faults/file-damage.ts) from the process that runs a local cluster to a node, over IPC.
import type { ChildProcess } from "node:child_process"
import { on } from "node:events"
import type { FileFault } from "../faults/fault-parser.ts"

/** Serialized as JSON. */
interface DamageRequest {
  readonly damageId: number
  readonly fault: FileFault
}

/** Serialized as JSON. */
export type DamageResponse = { readonly damageId: number } & ({ readonly path: string } | { readonly error: string })

const TIMEOUT_MS = 60_000

let lastId = 0

/** Resolves with the path of the damaged file. */
export async function requestDamage(child: ChildProcess, fault: FileFault): Promise<string> {
  const damageId = ++lastId
  child.send({ damageId, fault } satisfies DamageRequest, () => undefined)
  for await (const [message] of on(child, "message", { close: ["close"], signal: AbortSignal.timeout(TIMEOUT_MS) })) {
    const response = message as DamageResponse
    if (response.damageId !== damageId) continue
    if ("error" in response) throw new Error(response.error)
    return response.path
  }
  throw new Error(`${fault.node} has exited`)
}

export function serveDamageRequests(damage: (fault: FileFault) => Promise<string>): void {
  const respond = (response: DamageResponse): void => void (process.connected && process.send?.(response))
  process.on("message", ({ damageId, fault }: Partial<DamageRequest>) => {
    if (damageId === undefined || fault === undefined) return
    damage(fault).then(
      (path) => respond({ damageId, path }),
      ({ message }: Error) => respond({ damageId, error: message }),
    )
  })
}
