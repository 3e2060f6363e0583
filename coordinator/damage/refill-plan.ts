// Decides, for each incomplete range of this node, from which replicas it can be refilled, and whether that loses data.
import type { DamageStore, Mark } from "../../data/damage.ts"
import { intersectionOf, overlaps, unionOf } from "../../data/range-set.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { TokenRange } from "../../data/topology.ts"
import type { NodeId } from "../../runtime/network.ts"
import { incompleteIn, type IncompleteRanges, splitAtMarks } from "../cluster/cluster-damage.ts"
import type { Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { outsideQuorum } from "../cluster/consistency.ts"
import { isLost } from "../cluster/moves.ts"
import { readReplication, type Sources, sourcesOfRebuild } from "../moves/copy-sources.ts"
import { ownedRanges } from "../moves/move-ranges.ts"
import { paxosTable } from "../paxos/paxos-table.ts"

export interface PlanInputs {
  readonly self: NodeId
  readonly snapshot: Snapshot
  readonly liveness: Liveness
  readonly damage: Pick<DamageStore, "marksOf">
}

/** A range of one table that has one set of replicas, each of which is complete in all of it or in none of it. */
export interface RefillPiece {
  /** For system.paxos, the keyspace whose rounds are meant. */
  readonly keyspace: string
  readonly table: TableSchema
  readonly range: TokenRange
  readonly sources: Sources
  /** Whether the sources are complete and intersect every quorum. Otherwise they are all other replicas, to be merged. */
  readonly isProven: boolean
  /** Whether no operator is needed: the range is new here, and no surviving replica has lost a part of it. */
  readonly isAutomatic: boolean
  /** Whether a write at QUORUM may have been only on replicas that are lost or damaged. */
  readonly mayLoseWrites: boolean
}

/** Plans the marks of these tables, and the Paxos state of their gained ranges. An index is rebuilt locally instead. */
export function planRefill(inputs: PlanInputs, tables: readonly TableSchema[]): RefillPiece[] {
  const { snapshot, damage } = inputs
  const paxos = paxosTable(snapshot.schema)
  const paxosMarks = tables.some(({ id }) => id === paxos.id) ? damage.marksOf(paxos.id) : []
  return snapshot.schemaDescriptor.keyspaces
    .filter((keyspace) => keyspace.tables.length > 0)
    .flatMap(({ name }) => {
      const own = tables.filter(({ keyspace, kind }) => keyspace === name && kind !== "index")
      const gained = own.flatMap(({ id }) => damage.marksOf(id)).filter(({ cause }) => cause === "gained")
      return [
        ...piecesOf(inputs, name, paxos, [...paxosMarks, ...gained]),
        ...own.flatMap((table) => piecesOf(inputs, name, table, damage.marksOf(table.id))),
      ]
    })
}

function piecesOf(inputs: PlanInputs, keyspace: string, table: TableSchema, marks: readonly Mark[]): RefillPiece[] {
  const { self, snapshot } = inputs
  const marked = unionOf(marks.flatMap(({ ranges }) => ranges))
  const reported = snapshot.damage.of(table, keyspace).filter(({ node }) => node !== self)
  return ownedRanges(snapshot, keyspace, self)
    .flatMap((owned) => intersectionOf([owned], marked))
    .flatMap((range) => splitAtMarks([...marks, ...reported], range))
    .map((range) => {
      const isGain = marks.every(({ cause, ranges }) => cause === "gained" || !overlaps(ranges, range))
      return { keyspace, table, range, ...judge(inputs, keyspace, range, reported, isGain) }
    })
}

function judge(
  { self, snapshot, liveness }: PlanInputs,
  keyspace: string,
  range: TokenRange,
  reported: readonly IncompleteRanges[],
  isGain: boolean,
): Omit<RefillPiece, "keyspace" | "table" | "range"> {
  const placement = snapshot.placement(keyspace, range.end.high, range.end.low)
  const others = placement.read.filter((node) => node !== self)
  const survivors = others.filter((node) => !isLost(snapshot, node))
  const incomplete = incompleteIn(reported, range)
  const complete = survivors.filter((node) => !incomplete.includes(node))
  const gainers = incompleteIn(
    reported.filter(({ cause }) => cause === "gained"),
    range,
  )
  // An operator has already given up what only the lost nodes had, but not what only this node has.
  const witnesses = isGain ? survivors.filter((node) => !gainers.includes(node)) : others
  const { factor, dataCenters } = readReplication(snapshot, keyspace)
  const intersecting = outsideQuorum(factor) + 1
  // This node's copy may also be the last of a write at LOCAL_QUORUM, unless it made such a quorum alone.
  const { dataCenter = "" } = snapshot.nodes.get(self) ?? {}
  const countLocal = (nodes: readonly NodeId[]): number =>
    nodes.filter((node) => snapshot.nodes.get(node)?.dataCenter === dataCenter).length
  const localFactor = dataCenters.get(dataCenter) ?? 0
  const isProven =
    complete.length >= (isGain ? Math.max(1, Math.min(witnesses.length, intersecting)) : intersecting) &&
    (localFactor === 0 || countLocal(complete) >= Math.min(countLocal(witnesses), outsideQuorum(localFactor) + 1))
  const merged = isGain ? witnesses : survivors
  const sources = isProven
    ? sourcesOfRebuild(snapshot, liveness, self, { ...placement, read: complete }, null, keyspace)
    : { nodes: merged, awaited: merged.filter((node) => !liveness.isAlive(node)) }
  return {
    sources,
    isProven,
    isAutomatic: isGain && (isProven || witnesses.length === 0),
    mayLoseWrites: !isProven || (isGain && complete.length < intersecting),
  }
}
