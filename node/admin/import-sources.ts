// Compares this node's part of a snapshot with those of the other nodes, for `nodetool import`. Each node imports the ranges
// in which it is complete, and leaves the others to its peers if they are enough (data/source-choice.ts).
import { supports } from "../../coordinator/cluster/features.ts"
import { parseRanges, rangesText, unionOf } from "../../data/range-set.ts"
import type { TableDescriptor, TableSchema } from "../../data/schema.ts"
import { type SourceChoice, chooseSources } from "../../data/source-choice.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { SnapshotInfo } from "../../storage/directory/snapshots.ts"
import type { SnapshotPart } from "../../storage/snapshot-rows.ts"
import { incompleteRangesOf, selectionOf } from "../../storage/snapshot-sources.ts"
import { type HeldPart, heldPart } from "../wiring/load-steps.ts"
import { ONE_MOMENT_MS, partOf, sourceOf } from "../members/snapshot-identity.ts"
import type { NodeParts } from "../wiring/wire-node.ts"
import { gapKindOf, lossAdvice } from "./backup-gaps.ts"
import { OperationError } from "./operation-error.ts"
import type { StoreOperations } from "../../storage/store-operations.ts"

/** Null stands for a node that did not respond. */
type Answers = ReadonlyMap<NodeId, HeldPart | "none" | "unreadable" | null>

/** Methods reject with OperationError. */
export class ImportSources {
  readonly #node: NodeParts

  constructor(node: NodeParts) {
    this.#node = node
  }

  /** Returns the id of the table's load if the snapshot belongs to it, and otherwise the id of a new one. */
  loadId(info: SnapshotInfo, { id }: TableSchema): string {
    const { metadata } = this.#node
    const begun = metadata.current().schema.tableById(id)?.descriptor.load?.id ?? ""
    const suffix = ` of ${info.table.keyspace}.${info.table.name}`
    // Release 0.5.0 has one id for all snapshots of a table.
    if (!supports(metadata, "loadPeers") || begun === `snapshots${suffix}`) return `snapshots${suffix}`
    const own = this.#storage.listSnapshots().filter(({ table }) => table.id === info.table.id)
    const source = begun.slice("snapshot ".length, -suffix.length)
    return `snapshot ${partOf(source, own)?.name === info.name ? source : sourceOf(info)}${suffix}`
  }

  /** The other nodes that have a part to import. A node that does not respond counts. */
  async holders(info: SnapshotInfo): Promise<NodeId[]> {
    const { metadata, snapshotHolders } = this.#node
    if (!supports(metadata, "loadPeers")) return snapshotHolders.among(this.#peers, info)
    return [...(await this.#ask(info, false))].flatMap(([node, part]) => (typeof part === "string" ? [] : node))
  }

  /** Checks the files, and selects what this node imports. */
  async select(
    listed: SnapshotInfo,
    acceptsLoss: boolean,
  ): Promise<{ part: Omit<SnapshotPart, "folder">; warnings: string[] }> {
    const { hostId } = this.#node.identity
    const info = await this.#storage.checkSnapshot(listed, hostId, true)
    if (info === null) throw unreadableError(listed.name, listed.table)
    const [own, incomplete] = [heldPart(info, hostId), incompleteRangesOf(info)]
    // The peers read their files only if this node relies on them. Otherwise their own imports find their damage.
    const answers: Answers = info.origin === undefined ? new Map() : await this.#ask(info, incomplete.length > 0)
    const choices = this.#choose(info, own, answers)
    const lossy = unionOf(choices.flatMap(({ range, isLossy }) => (isLossy ? range : [])))
    const name = `Snapshot [${info.name}] of ${info.table.keyspace}.${info.table.name}`
    if (lossy.length > 0 && [...answers.values()].includes(null))
      throw new OperationError(
        `${name} is incomplete, and a node does not respond: run the import again when all nodes are up`,
      )
    if (lossy.length > 0 && !acceptsLoss)
      throw new OperationError(`${name} has too few intact copies. ${lossAdvice(lossy)}`)
    const warnings = []
    if (incomplete.length > 0)
      warnings.push(`${name} is incomplete on this node in ${rangesText(incomplete)}: import it on the other nodes too`)
    if (lossy.length > 0) warnings.push(`Writes may be lost, and deleted rows may be back, in ${rangesText(lossy)}`)
    return { part: { info, ...selectionOf(own.hostId, info, choices) }, warnings }
  }

  #choose(info: SnapshotInfo, own: HeldPart, answers: Answers): SourceChoice<string>[] {
    const { metadata, identity } = this.#node
    if (info.origin === undefined)
      return incompleteRangesOf(info).flatMap((range) =>
        chooseSources(range, new Map([[own.hostId, own.record]]), () => false),
      )
    const parts = [...answers.values(), own].filter((part) => typeof part === "object" && part !== null)
    // A much older part is left over from an earlier use of the tag. The automatic ones are late on a node that was down.
    const oldestMicros = sourceOf(info) === info.name ? own.createdAtMicros - 1000 * ONE_MOMENT_MS : 0
    const vouching = parts
      .filter((part) => !part.isUnflushed && part.createdAtMicros >= oldestMicros)
      .map(({ hostId }) => hostId)
    const members = new Map([...metadata.current().nodes.values()].map(({ hostId, node }) => [hostId, node]))
    const isLost = (hostId: string): boolean => {
      const node = members.get(hostId)
      // A part that was copied here may come from another cluster.
      if (node === undefined) return own.hostId === identity.hostId
      const answer = answers.get(node) ?? "none"
      return answer === "unreadable" || (answer !== "none" && answer.hostId !== hostId)
    }
    return info.origin.placements.flatMap(({ replicas, ranges }) => {
      const all = replicas.flat()
      const copies = new Map(
        parts.filter(({ hostId }) => all.includes(hostId)).map(({ hostId, record }) => [hostId, record]),
      )
      // A snapshot that only some nodes took has lost nothing while all of its parts are complete.
      const taken = all.filter((hostId) => copies.has(hostId) || isLost(hostId))
      const areEnough = (witnesses: readonly string[]): boolean =>
        taken.every((hostId) => witnesses.includes(hostId)) ||
        gapKindOf(
          replicas,
          witnesses.filter((hostId) => vouching.includes(hostId)),
        ) === null
      return parseRanges(ranges).flatMap((range) => chooseSources(range, copies, areEnough))
    })
  }

  get #storage(): StoreOperations {
    return this.#node.store.operations as StoreOperations
  }

  get #peers(): NodeId[] {
    return [...this.#node.metadata.current().nodes.keys()].filter((node) => node !== this.#node.self)
  }

  async #ask(info: SnapshotInfo, readsFiles: boolean): Promise<Answers> {
    const { metadata, loadPeers } = this.#node
    const { id, truncationEpoch } = info.table
    const request = { table: { id, truncationEpoch }, source: sourceOf(info), readsFiles }
    const peers = supports(metadata, "loadPeers") ? this.#peers : []
    return new Map(
      await Promise.all(peers.map(async (node) => [node, await loadPeers.ask(node, "describe", request)] as const)),
    )
  }
}

export function unreadableError(
  snapshot: string,
  { keyspace, name }: Pick<TableDescriptor, "keyspace" | "name">,
): OperationError {
  return new OperationError(
    `Snapshot [${snapshot}] of ${keyspace}.${name} does not exist on this node: its snapshot.json is missing or damaged, or lists other files. Import it on the other nodes`,
  )
}
