// A node drops its link to a member as soon as it applies that member's removal, so responses that are under way never
// arrive. Requests that await such a replica would time out, although the remaining owners can complete them.
import type { NodeId } from "../../runtime/network.ts"
import type { CoordinatorDeps } from "./coordinator-deps.ts"
import type { InFlight, RequestTable } from "./request-table.ts"

/**
 * Calls `refuse` for each removed member and each request in flight. If the request awaits that member, the caller
 * treats it as if the member had refused it with `staleEpoch`.
 */
export function onReplicaRemoved(
  { metadata, clock }: Pick<CoordinatorDeps, "metadata" | "clock">,
  requests: RequestTable,
  refuse: (request: InFlight, node: NodeId) => void,
): void {
  const refuseAll = (node: NodeId): void =>
    requests.visitAll((request) => refuse(request, node), `a request to the removed node ${node}`)
  metadata.subscribe(({ nodes }, previous) => {
    if (nodes === previous.nodes) return
    // A retry may reach the store, so it waits until the other subscribers have seen the new metadata too.
    for (const node of previous.nodes.keys()) if (!nodes.has(node)) clock.atTurnEnd(() => refuseAll(node))
  })
}
