// Who votes on the metadata log: one member, or three, or five, as there are members, spread over data centres and racks. Two would need each other
// and four any three, so that an even number is only passed through.
import type { NodeDescriptor } from "../../data/topology.ts"

const MAX_VOTERS = 5
/** A voter that is away for longer gives its vote to another member. */
export const GONE_MS = 300_000

export interface Electorate {
  readonly self: number
  readonly voters: readonly number[]
  readonly members: readonly NodeDescriptor[]
  /** How long the node has not been heard of; 0: it is up. */
  goneMs(node: number): number
  /** The node has the whole log, nearly. */
  isCaughtUp(node: number): boolean
}

/** A voter that is about to leave, and without which the others are no majority. It hands its vote over while it is still a member. */
export function neededLeaver(voters: readonly number[], members: readonly NodeDescriptor[]): number | undefined {
  return voters.length > 2 ? undefined : members.find(({ node, state }) => state === "leaving" && voters.includes(node))?.node
}

/** The voters after the next change, which adds or removes one; null: all is as it should be, or must wait. */
export function chooseVoters({ self, voters, members, goneMs, isCaughtUp }: Electorate): readonly number[] | null {
  const without = (node: number): readonly number[] => voters.filter((other) => other !== node)
  const removed = voters.find((voter) => !members.some(({ node }) => node === voter))
  if (removed !== undefined) return without(removed)
  const isReady = ({ node, state }: NodeDescriptor): boolean => !voters.includes(node) && state !== "leaving" && goneMs(node) === 0 && isCaughtUp(node)
  const candidates = members.filter(isReady)
  const leaving = neededLeaver(voters, members)
  if (leaving !== undefined) return voters.length > 1 ? without(leaving) : candidates[0] === undefined ? null : [leaving, candidates[0].node]
  const gone = voters.find((voter) => voter !== self && goneMs(voter) > GONE_MS)
  if (gone !== undefined && candidates.length > 0) return without(gone)
  const wanted = Math.min(MAX_VOTERS, members.length - 1 + (members.length % 2))
  if (voters.length > wanted) return without(voters.findLast((voter) => voter !== self) as number)
  if (voters.length === wanted) return null
  if (candidates.length < 1 + (voters.length % 2)) {
    // The one that was to make it three is gone again: two are worse than one.
    return voters.length % 2 === 0 ? without(voters.findLast((voter) => voter !== self) as number) : null
  }
  const placesOf = (place: (node: NodeDescriptor) => string, node: NodeDescriptor): number => members.filter((other) => voters.includes(other.node) && place(other) === place(node)).length
  const crowding = (node: NodeDescriptor): number => placesOf(({ dataCenter }) => dataCenter, node) * MAX_VOTERS + placesOf(({ dataCenter, rack }) => `${dataCenter}/${rack}`, node)
  const [best] = candidates.sort((a, b) => crowding(a) - crowding(b) || a.node - b.node)
  return best === undefined ? null : [...voters, best.node]
}
