// Decides, for each incomplete range of this node, from which replicas it can be refilled, and whether that loses data.
import type { DamageStore, Mark } from "../../data/store/damage.ts"
import { intersectionOf, overlaps, unionOf } from "../../data/ring/range-set.ts"
import type { TableId, TableSchema } from "../../data/schema/schema.ts"
import type { NodeId } from "../../runtime/network.ts"
import { incompleteIn, type IncompleteRanges, splitAtMarks } from "../cluster/cluster-damage.ts"
import type { Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { outsideQuorum } from "../cluster/consistency.ts"
import { isLost } from "../cluster/moves.ts"
import { readReplication, type Sources, sourceScope, sourcesOfRebuild } from "../moves/copy-sources.ts"
import { ownedRanges } from "../moves/move-ranges.ts"
import { paxosTable } from "../paxos/paxos-table.ts"
import { type SourceChoice, chooseSources } from "../../data/store/source-choice.ts"
import { type Records, copiesOf } from "../moves/copy-records.ts"

export interface PlanInputs {
  readonly self: NodeId
  readonly snapshot: Snapshot
  readonly liveness: Liveness
  readonly damage: Pick<DamageStore, "marksOf">
  /** What the replicas of each table say about themselves. Without that, only their reported marks are known. */
  readonly records?: ReadonlyMap<TableId, Records>
}

/** A range of one table that has one set of replicas, each of which is complete in all of it or in none of it. */
export interface RefillPiece extends SourceChoice<NodeId> {
  /** For system.paxos, the keyspace whose rounds are meant. */
  readonly keyspace: string
  readonly table: TableSchema
  readonly sources: Sources
  /** Whether the suspect data stays as it is. Otherwise the sources, which may include this node, replace it. */
  readonly keepsOwn: boolean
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
    .flatMap((range) => {
      const isGain = marks.every(({ cause, ranges }) => cause === "gained" || !overlaps(ranges, range))
      return judge(
        { ...inputs, snapshot: sourceScope(snapshot, table, range.end, self) },
        { keyspace, table, range },
        reported,
        isGain,
      )
    })
}

function judge(
  { self, snapshot, liveness, records }: PlanInputs,
  { keyspace, table, range }: Pick<RefillPiece, "keyspace" | "table" | "range">,
  reported: readonly IncompleteRanges[],
  isGain: boolean,
): RefillPiece[] {
  const placement = snapshot.placement(keyspace, range.end.high, range.end.low)
  const others = placement.read.filter((node) => node !== self)
  const survivors = others.filter((node) => !isLost(snapshot, node))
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
  const areEnough = (nodes: readonly NodeId[]): boolean =>
    nodes.length >= (isGain ? Math.max(1, Math.min(witnesses.length, intersecting)) : intersecting) &&
    (localFactor === 0 || countLocal(nodes) >= Math.min(countLocal(witnesses), outsideQuorum(localFactor) + 1))
  const known = records?.get(table.id) ?? new Map<NodeId, never>()
  const readable = isGain ? witnesses : [...survivors, ...(known.has(self) ? [self] : [])]
  const hasOwnWrites = table.kind === "table" && table.keyspace === keyspace
  return chooseSources(range, copiesOf(readable, known, reported), areEnough).map((choice) => {
    const { complete, needsSuspects, isLossy } = choice
    // Another replica keeps its newer writes in its own refill. A view's entries can be derived again.
    const suspects = choice.suspects.filter(({ id, from }) =>
      needsSuspects ? id !== self || from !== null : id === self && hasOwnWrites,
    )
    const nodes = [...complete, ...suspects.map(({ id }) => id)]
    return {
      ...choice,
      keyspace,
      table,
      suspects,
      sources: needsSuspects
        ? { nodes, awaited: nodes.filter((node) => node !== self && !liveness.isAlive(node)) }
        : sourcesOfRebuild(snapshot, liveness, self, { ...placement, read: complete }, null, keyspace),
      keepsOwn: isLossy && !nodes.includes(self),
      isAutomatic: isGain && (!isLossy || witnesses.length === 0),
      mayLoseWrites: isLossy || (isGain && nodes.length < intersecting),
    }
  })
}
