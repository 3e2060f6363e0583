// The admin operations (control.ts) that list the cluster's long operations (../operations), and cancel one by its id.
import { assert } from "../../runtime/pure.ts"
import type { ListedOperation } from "../operations/operation.ts"
import type { NodeParts } from "../wiring/wire-node.ts"
import { abortMovementOf } from "./abort-operations.ts"
import type { Controls } from "./control.ts"
import { OperationError, UsageError } from "./operation-error.ts"
import { operationParts } from "./operation-parts.ts"
import { rethrowForUser } from "./view-operations.ts"

export const OPERATION_CONTROLS: Controls = {
  operations: async ({ operationList }) => ({ operations: (await operationList.all()).map(({ row }) => row) }),
  canceloperation: async (node, parameters) => {
    const id = parameters.get("id")
    if (id === null) throw new UsageError("canceloperation needs an id from nodetool operations")
    await node.metadata.catchUpToLatest()
    const all = await node.operationList.all()
    const found = all.find(({ row }) => row.id === id)
    if (found === undefined) {
      const unknown = all.flatMap(({ row }) => (row.kind === "unknown" ? `. ${row.detail}` : [])).join("")
      throw new OperationError(`No operation ${id} is listed: it has ended, or the id is wrong${unknown}`)
    }
    if (!found.row.cancellable) throw new OperationError(`Cannot cancel ${id}. ${found.row.on_cancel}`)
    return { cancelled: id, effect: found.row.on_cancel, undone: await cancel(node, found).catch(rethrowForUser) }
  },
}

/** Resolves with the schema changes that are undone. */
async function cancel(node: NodeParts, { row, target }: ListedOperation): Promise<string[]> {
  assert(target !== undefined, "an operation that can be cancelled has a target")
  const ended = `It is too late to cancel ${row.id}: it has ended`
  if ("job" in target) return node.viewJobs.cancel(target.job)
  if ("move" in target) return abortMovementOf(operationParts(node).members, target.move, ended).then(() => [])
  const outcome = await node.operationList.cancelOn(target.node, row.id)
  if (outcome === "ended") throw new OperationError(ended)
  if (outcome === "forbidden")
    throw new OperationError(`${row.node} has another admin token than this node: send the command there`)
  if (outcome === null) throw new OperationError(`${row.node} did not confirm the cancellation: repeat the command`)
  return []
}
