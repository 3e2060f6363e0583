// Collects what every node stores for a key, in its table and in all views that derive from it. It asks the nodes' admin
// ports (node/admin/stored-rows.ts), which cut links do not affect.
//
// Each round reads the places that the previous one found, so the rounds end with the longest chain of stages. Diverged
// replicas put a row in different places, so all nodes are asked for the places that any of them found.
import type { RowPlace } from "../../../node/admin/row-places.ts"
import type { StoredPartition, StoredRows, StoredRowsRequest } from "../../../node/admin/stored-rows.ts"
import { formatEndpoint } from "../../../runtime/endpoint.ts"
import { ControlError, type RouteContext } from "../control/route.ts"
import { askNode } from "./ask-node.ts"
import { credentialsOf } from "./user-connection.ts"

export interface Replicated {
  /** From the node with the latest metadata, which decides the schema and the replicas. */
  readonly partition: StoredPartition
  readonly replicas: readonly string[]
  /** What the replicas that responded hold, by name. */
  readonly held: ReadonlyMap<string, StoredPartition>
}

export interface Visited extends Replicated {
  readonly id: string
  readonly place: RowPlace
  /** For a view's entry, the versions that the replicas of its base row produce. */
  readonly derived: StoredPartition["rows"]
}

type Lookup = Pick<StoredRowsRequest, "keyspace" | "table" | "key">

/** Shared evenly among the views, so that one with many rows does not displace the others. */
const MAX_VIEW_ROWS = 40
const MIN_PLACES_PER_TABLE = 3
const MAX_PLACES = 400

export class KeyFollower {
  /** Why a node could not be read, by name. */
  readonly problems = new Map<string, string>()
  /** Whether a limit has left places out. */
  isCut = false
  readonly #context: RouteContext
  readonly #lookup: Lookup

  constructor(context: RouteContext, lookup: Lookup) {
    this.#context = context
    this.#lookup = lookup
  }

  async follow(): Promise<{ first: StoredRows; base: Replicated; visited: Visited[] }> {
    let answers = await this.#ask(null)
    const [first] = [...answers.values()] as [StoredRows]
    const base = this.#replicated(answers, 0) as Replicated
    const quota = Math.max(MIN_PLACES_PER_TABLE, MAX_VIEW_ROWS / first.views.length)
    const visited: Visited[] = []
    const seen = new Map<string, RowPlace>()
    const admit = (place: RowPlace): boolean => {
      if (seen.has(idOf(place))) return false
      const fits =
        seen.size < MAX_PLACES && [...seen.values()].filter(({ table }) => table === place.table).length < quota
      if (fits) seen.set(idOf(place), place)
      else this.isCut = true
      return fits
    }
    for (;;) {
      const places = [...answers.values()].flatMap(({ next }) => next).filter(admit)
      if (places.length === 0) return { first, base, visited }
      answers = await this.#ask(places)
      for (const each of this.#visited(answers, places)) visited.push(each)
    }
  }

  /** Reads further places, without following them. */
  async visit(places: readonly RowPlace[]): Promise<Visited[]> {
    return places.length === 0 ? [] : this.#visited(await this.#ask(places.slice(0, MAX_PLACES)), places)
  }

  #visited(answers: ReadonlyMap<string, StoredRows>, places: readonly RowPlace[]): Visited[] {
    return places.flatMap((place, index) => {
      const replicated = this.#replicated(answers, index)
      const derived = [...answers.values()].flatMap(({ partitions }) => partitions[index]?.derived ?? [])
      return replicated === null ? [] : { ...replicated, id: idOf(place), place, derived }
    })
  }

  #replicated(answers: ReadonlyMap<string, StoredRows>, index: number): Replicated | null {
    const partition = [...answers.values()][0]?.partitions[index]
    if (!partition) return null
    const replicas = this.#context.cluster.nodes
      .filter(({ address, listenPort }) => partition.replicas.includes(formatEndpoint(address, listenPort)))
      .map(({ name }) => name)
    const held = new Map<string, StoredPartition>()
    for (const name of replicas) {
      const version = answers.get(name)?.partitions[index]
      if (version) held.set(name, version)
    }
    return { partition, replicas, held }
  }

  /** Resolves with at least one response. The first has the latest metadata. */
  async #ask(places: StoredRowsRequest["places"]): Promise<Map<string, StoredRows>> {
    const { cluster, directory, body } = this.#context
    const request: StoredRowsRequest = { ...this.#lookup, credentials: credentialsOf(body), places }
    const results = await Promise.all(
      cluster.nodes
        .filter(({ name }) => !this.problems.has(name))
        .map(async (node) => [node.name, await askNode<StoredRows>(node, directory, "/stored-rows", request)] as const),
    )
    const errors = results.flatMap(([, result]) => (result instanceof ControlError ? [result] : []))
    // One refusal is enough, because a node that is cut off may have missed a REVOKE.
    const refusal = errors.find(({ status }) => status === 401 || status === 403)
    // Status 403 would tell the forwarding node that the page's origin is foreign.
    if (refusal !== undefined) throw new ControlError(refusal.status === 401 ? 401 : 400, refusal.message)
    const answers = results
      .flatMap(([name, result]) => (result instanceof ControlError ? [] : [[name, result] as const]))
      .sort(([, a], [, b]) => b.epoch - a.epoch)
    const newest = answers[0]?.[1]
    if (newest === undefined)
      throw errors.find(({ status }) => status === 400) ?? new ControlError(409, "no node responds")
    for (const [name, result] of results) {
      if (result instanceof ControlError) this.problems.set(name, result.message)
      else if (result.table !== newest.table || result.masked.join() !== newest.masked.join())
        this.problems.set(name, "outdated schema or roles")
    }
    return new Map(answers.filter(([name]) => !this.problems.has(name)))
  }
}

export function idOf({ table, values, source }: RowPlace): string {
  return `${table}${source === undefined ? "/" : ":"}${values.map((value) => value.toString("hex")).join(":")}`
}
