// Who has a vote on the conditional updates of a partition.
import { CONSISTENCY, type Consistency, UnavailableError } from "../../cql/errors.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { Placement, Token } from "../../data/topology.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { LOCAL_PLACEMENT } from "../cluster/placement.ts"
import { OFFER_MAJORITY } from "./offer-round.ts"

export interface Participants {
  readonly contacts: readonly number[]
  readonly required: number
}

export interface Voting {
  readonly table: TableSchema
  readonly token: Token
  readonly serial: Consistency
  /** Of the commit; null: a read. */
  readonly commit: Consistency | null
}

export function placementOf(view: ClusterView, { table, token }: Voting): Placement {
  return view.snapshot().placement(table.keyspace, token.high, token.low)
}

/** Throws UnavailableError when there is no majority to ask. */
export function participantsOf(view: ClusterView, attempt: Voting): Participants {
  const { serial } = attempt
  const placement = placementOf(view, attempt)
  if (placement === LOCAL_PLACEMENT) return { contacts: [view.self], required: 1 }
  // While the range moves a majority of both is needed: new owners learn by their copy only what was decided before it began.
  const nodes = placement.write.filter((node) => view.counts(node, serial))
  const contacts = nodes.filter((node) => view.isAlive(node))
  // With fewer owners than the factor, a majority of them may miss what was decided before the others were removed.
  const quorum = view.requiredForRead(attempt.table.keyspace, quorumOf(serial))
  const required = Math.max(majorityAmong(placement.read, nodes, quorum), majorityAmong(placement.next, nodes))
  if (contacts.length < required || nodes.length === 0) throw new UnavailableError(serial, required, contacts.length)
  return { contacts, required }
}

/** This node is the only one with a vote, and the only one that gets the commit. */
export function isAlone(view: ClusterView, attempt: Voting): boolean {
  const { table, serial, commit } = attempt
  const { read, write } = placementOf(view, attempt)
  if (
    read.length !== 1 ||
    write.length !== 1 ||
    read[0] !== view.self ||
    write[0] !== view.self ||
    !view.counts(view.self, serial)
  )
    return false
  return commit === null || (commit !== CONSISTENCY.eachQuorum && view.requiredForWrite(table.keyspace, commit) === 1)
}

/** This node and any other participant are a majority, and enough for a read; and the range does not move. */
export function mayOffer(view: ClusterView, attempt: Voting, { contacts, required }: Participants): boolean {
  if (required !== OFFER_MAJORITY || !contacts.includes(view.self)) return false
  const { read, next, write } = placementOf(view, attempt)
  return (
    write.every((node) => read.includes(node) && next.includes(node)) &&
    view.requiredForRead(attempt.table.keyspace, quorumOf(attempt.serial)) <= required
  )
}

/** The level of plain reads and writes that asks as many as a serial one. */
export function quorumOf(serial: Consistency): Consistency {
  return serial === CONSISTENCY.localSerial ? CONSISTENCY.localQuorum : CONSISTENCY.quorum
}

/** Since which epoch the partition has its owners. */
export function ownedSince(view: ClusterView, attempt: Voting): number {
  return placementOf(view, attempt).since
}

/**
 * So many of `nodes` have a majority of `owners` among them, whichever they are; and `atLeast` owners, or all if there
 * are fewer.
 */
function majorityAmong(owners: readonly number[], nodes: readonly number[], atLeast = 0): number {
  const voting = owners.filter((node) => nodes.includes(node)).length
  return Math.max((voting >>> 1) + 1, Math.min(voting, atLeast)) + nodes.length - voting
}
