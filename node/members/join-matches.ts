// Finds the members that a join request concerns.
import { nodesOnMachine } from "../../coordinator/cluster/machines.ts"
import type { NodeDescriptor } from "../../data/topology.ts"
import { canonicalAddress, namesEndpoint } from "../../runtime/endpoint.ts"
import type { JoinRequest } from "./join.ts"

export interface JoinMatches {
  /** The member with the requester's host id. */
  readonly known: NodeDescriptor | undefined
  /** The member that the requester wants to replace. */
  readonly dead: NodeDescriptor | undefined
  /** The nodes of the machine to replace, if `dead` was chosen by its position among them. */
  readonly deadMachine?: readonly NodeDescriptor[]
  /** Another member at the requester's address. */
  readonly rival: NodeDescriptor | undefined
}

export function matchMembers(nodes: readonly NodeDescriptor[], request: JoinRequest): JoinMatches {
  const { node: requester, replaced } = request
  const known = nodes.find((node) => node.hostId === requester.hostId)
  const target = known !== undefined || replaced === "" ? { dead: undefined } : matchReplaced(nodes, request)
  const rival = nodes.find(
    (node) =>
      node !== target.dead &&
      (known === undefined || node.lost === undefined) &&
      node.hostId !== requester.hostId &&
      hasSameEndpoint(node, requester),
  )
  return { known, ...target, rival }
}

/** A node of a machine replaces the dead machine's node at its own endpoint, or else the one at its own position. */
function matchReplaced(
  nodes: readonly NodeDescriptor[],
  { node: requester, replaced, slot }: JoinRequest,
): Pick<JoinMatches, "dead" | "deadMachine"> {
  const named = nodes.find(
    (node) => node.hostId === replaced || namesEndpoint(replaced, node.listenAddress, node.listenPort),
  )
  if (named === undefined || slot === null) return { dead: named }
  const deadMachine = nodesOnMachine(nodes, named)
  const predecessor = deadMachine.find((node) => hasSameEndpoint(node, requester))
  return predecessor === undefined ? { dead: deadMachine[slot.index], deadMachine } : { dead: predecessor }
}

function hasSameEndpoint(a: NodeDescriptor, b: NodeDescriptor): boolean {
  return a.listenPort === b.listenPort && canonicalAddress(a.listenAddress) === canonicalAddress(b.listenAddress)
}
