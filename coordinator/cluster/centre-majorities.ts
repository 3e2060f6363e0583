// The majorities of each data centre, which let a centre check its schema and roles without the metadata leader.
//
// A change is acknowledged without a warning only when a majority of each data centre has applied it. A node that asks a
// majority of its own centre (node/metadata/home-poll.ts) therefore learns of every such change.
//
// INVARIANT: two majorities of a centre share a node, even if they were counted at different epochs. Only nodes with tokens
// count, because those change only through a move (moves.ts). A move may end without the nodes of other centres, but
// every owner in a centre that it changes applies its start first.
// During a move, a majority needs most of the present owners and most of the future ones.
import type { NodeDescriptor } from "../../data/ring/topology.ts"
import type { Epoch } from "../../data/schema/schema.ts"
import type { ClusterMetadata, Snapshot } from "./cluster-metadata.ts"
import { isUpgradedTo } from "./release.ts"

export class Centre {
  /** The nodes that count towards a majority. */
  readonly nodes: readonly number[]
  readonly #groups: readonly (readonly number[])[]

  constructor(members: readonly NodeDescriptor[]) {
    const present = members.filter(({ state, tokens }) => state !== "joining" && tokens.length > 0)
    const future = members.filter(
      ({ state, tokens, nextTokens = tokens }) => state !== "leaving" && nextTokens.length > 0,
    )
    this.#groups = [present, future].filter(({ length }) => length > 0).map((group) => group.map(({ node }) => node))
    this.nodes = [...new Set(this.#groups.flat())]
  }

  hasMajority(counts: (node: number) => boolean): boolean {
    return this.#groups.every((group) => 2 * group.filter((node) => counts(node)).length > group.length)
  }
}

/** The data centres that own tokens, by name. Empty if the cluster has only one, whose nodes rely on the leader alone. */
export function centresOf(snapshot: Snapshot): ReadonlyMap<string, Centre> {
  // A coordinator of 0.9.0 acknowledges a change without counting the majorities.
  if (!isUpgradedTo("0.10.0", snapshot)) return new Map()
  const members = [...snapshot.nodes.values()].filter(({ lost }) => lost === undefined)
  const centres = [...Map.groupBy(members, ({ dataCenter }) => dataCenter)]
    .map(([name, own]) => [name, new Centre(own)] as const)
    .filter(([, { nodes }]) => nodes.length > 0)
  return new Map(centres.length > 1 ? centres : [])
}

/** Returns a warning for each data centre of which no majority is known to have applied the change. */
export function missedCentreWarnings(metadata: ClusterMetadata, epoch: Epoch): string[] {
  return [...centresOf(metadata.current())]
    .filter(([, centre]) => !centre.hasMajority((node) => metadata.appliedEpoch(node) >= epoch))
    .map(
      ([name]) =>
        `Data centre ${name} has not applied this change yet. Until it does, its nodes may serve clients without the change`,
    )
}
