// The first phase of a vector search: asks replicas for the keys of their nearest rows. It contacts as many replicas of
// each range as the consistency level requires, and each node only once.
//
// Each replica also returns an upper bound on the similarity of the rows that it left out. A merged row has the vector
// of one of its replicas, so a row that no replica returned cannot be more similar than the highest of those bounds.
import { type Consistency, UnavailableError } from "../../cql/errors.ts"
import { maxOf } from "../../data/support/arrays.ts"
import type { NearestRows } from "../../data/store/local-store.ts"
import type { ReadCommand } from "../../data/store/read-command.ts"
import type { NearestCandidate, Nearest } from "../../data/indexes/vector-similarity.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { readNearest } from "../reads/nearest-response.ts"
import { chooseReplicas } from "../reads/read-replicas.ts"
import type { EntrySearchDeps } from "./entry-search.ts"

/**
 * Returns the nearest candidates without duplicates, or null if a required replica is unavailable or cannot run the
 * search. Errors of the local store propagate.
 */
export async function searchReplicas(
  parts: EntrySearchDeps,
  command: ReadCommand,
  nearest: Nearest,
  consistency: Consistency,
): Promise<NearestRows | null> {
  const { view, latency } = parts
  const { keyspace } = command.table
  const nodes = new Set<NodeId>()
  for (const { placement } of view.snapshot().ranges(keyspace)) {
    const replicas = chooseReplicas(view, latency, keyspace, placement.read, consistency)
    if (replicas instanceof UnavailableError) return null
    for (const node of replicas.contacts) nodes.add(node)
  }
  const answers = await Promise.all([...nodes].map((node) => searchReplica(parts, node, command, nearest, consistency)))
  return answers.length > 0 && answers.every((answer) => answer !== null)
    ? mergeResponses(answers, nearest.count)
    : null
}

async function searchReplica(
  { deps, exchanges }: EntrySearchDeps,
  node: NodeId,
  command: ReadCommand,
  nearest: Nearest,
  consistency: Consistency,
): Promise<NearestRows | null> {
  if (node === deps.self) return deps.store.nearest(command.table.id, nearest)
  const response = await new Promise<Buffer | undefined>((resolve) => {
    exchanges.start(
      { ...command, nearestKeys: nearest },
      consistency,
      { required: 1, contacts: [node], spares: [] },
      false,
      {
        exchanged: ({ answers }, error) => resolve(error === null ? answers[0]?.bytes : undefined),
      },
    )
  })
  return response === undefined ? null : readNearest(response)
}

/** Merges the responses into the nearest `count` rows, and a bound on the similarity of all other rows. */
function mergeResponses(answers: readonly NearestRows[], count: number): NearestRows {
  const rows = new Map<string, NearestCandidate>()
  for (const place of answers.flatMap(({ places }) => places).toSorted((a, b) => b.similarity - a.similarity)) {
    const name = `${place.key.toString("hex")} ${place.clustering.toString("hex")}`
    if (!rows.has(name)) rows.set(name, place)
  }
  const places = [...rows.values()]
  const leftOut = places[count]?.similarity ?? Number.NEGATIVE_INFINITY
  return {
    places: places.slice(0, count),
    bound: maxOf(
      answers.map(({ bound }) => bound),
      leftOut,
    ),
  }
}
