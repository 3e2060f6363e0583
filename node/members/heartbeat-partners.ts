// Chooses a node's partners: the peers with which it exchanges heartbeats at every tick. The relation is symmetric.

/**
 * The partners in a large cluster: the nodes one place and a third of the way round the list of members, in both
 * directions, and for a Raft voter the other voters. The nodes of a machine have adjacent ids, so the distant partners
 * notice if it fails as a whole. `members` must be in the same order on all nodes.
 */
export function partnersOf(self: number, members: readonly number[], voters: readonly number[]): number[] {
  const own = members.indexOf(self)
  const far = Math.floor(members.length / 3)
  const neighbours = [1, -1, far, -far].flatMap((offset) => members.at((own + offset) % members.length) ?? [])
  return [...new Set([...neighbours, ...(voters.includes(self) ? voters : [])])].filter((node) => node !== self)
}
