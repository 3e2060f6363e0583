// What the cluster metadata knows about incomplete replicas (docs/internals/damage.md). Each node reports its own marks.
// Reads and writes do not depend on these reports, because a marked replica refuses them by itself.
//
// A forced removal also records a *gap* for each node that becomes a replica without streaming. The gap stays until that
// node has reported the marks that it made for it, however long the node is down.
//
// The exported interfaces are serialized as JSON; property names and kinds are part of the format.
import type { DamageCause } from "../../data/store/damage.ts"
import { overlaps, parseRanges, splitBy, type StoredRange } from "../../data/ring/range-set.ts"
import type { Epoch, TableId } from "../../data/schema/schema-ids.ts"
import type { Schema, TableSchema } from "../../data/schema/schema.ts"
import type { TokenRange } from "../../data/ring/topology.ts"
import type { NodeId } from "../../runtime/network.ts"

export interface MarkReport {
  readonly table: TableId
  readonly cause: DamageCause
  readonly ranges: readonly StoredRange[]
}

export interface Gap {
  readonly node: NodeId
  readonly keyspace: string
  readonly epoch: Epoch
  readonly ranges: readonly StoredRange[]
}

export interface DamageState {
  /** By node id. */
  readonly marks: Readonly<Record<string, readonly MarkReport[]>>
  readonly gaps: readonly Gap[]
}

export type DamageChange =
  /** Replaces the node's marks, which account for its gaps up to the given epoch. */
  | { readonly kind: "marks"; readonly node: NodeId; readonly marks: readonly MarkReport[]; readonly gapsUpTo: Epoch }
  /** Has replicas reject the writes and Paxos rounds that began earlier, as each step of a movement does. */
  | { readonly kind: "fence" }
  /** Like "remove", and records the gaps. */
  | { readonly kind: "assassinate"; readonly node: NodeId }

export const NO_DAMAGE: DamageState = { marks: {}, gaps: [] }

/** One mark of one replica. */
export interface IncompleteRanges {
  readonly node: NodeId
  readonly table: TableSchema
  readonly cause: DamageCause
  readonly ranges: readonly TokenRange[]
}

export function withMarks(
  state: DamageState,
  { node, marks, gapsUpTo }: DamageChange & { kind: "marks" },
): DamageState {
  const { [node]: _, ...others } = state.marks
  const gaps = state.gaps.filter((gap) => gap.node !== node || gap.epoch > gapsUpTo)
  return { marks: marks.length === 0 ? others : { ...others, [node]: marks }, gaps }
}

/** The tables and views that have data from before the gap. */
export function tablesInGap(schema: Schema, { keyspace, epoch }: Gap): TableSchema[] {
  return [...(schema.keyspaces.get(keyspace)?.tables.values() ?? [])].filter(
    ({ kind, descriptor }) => (kind === "table" || kind === "view") && descriptor.truncationEpoch < epoch,
  )
}

/** The incomplete replicas among the current members, with gaps as marks. */
export class ClusterDamage {
  readonly state: DamageState
  readonly all: readonly IncompleteRanges[]
  readonly nodes: ReadonlySet<NodeId>
  readonly #byTable: ReadonlyMap<TableId, readonly IncompleteRanges[]>

  constructor(state: DamageState, schema: Schema, nodes: ReadonlyMap<NodeId, unknown>) {
    const reported = Object.entries(state.marks).flatMap(([node, marks]) =>
      marks.flatMap(({ table: id, cause, ranges }) => {
        const table = schema.tableById(id)
        return table === null ? [] : { node: Number(node), table, cause, ranges: parseRanges(ranges) }
      }),
    )
    const gained = state.gaps.flatMap((gap) => {
      const ranges = parseRanges(gap.ranges)
      return tablesInGap(schema, gap).map((table) => ({ node: gap.node, table, cause: "gained" as const, ranges }))
    })
    this.state = state
    this.all = [...reported, ...gained].filter(({ node }) => nodes.has(node))
    this.nodes = new Set(this.all.map(({ node }) => node))
    this.#byTable = Map.groupBy(this.all, ({ table }) => table.id)
  }

  /** With another keyspace than its own, the table is system.paxos, which a gained range of that keyspace lacks too. */
  of(table: TableSchema, keyspace = table.keyspace): readonly IncompleteRanges[] {
    const own = this.#byTable.get(table.id) ?? []
    if (keyspace === table.keyspace) return own
    return [...own, ...this.all.filter((mark) => mark.cause === "gained" && mark.table.keyspace === keyspace)]
  }
}

/** The nodes that one of the marks makes incomplete in a part of the range. */
export function incompleteIn(marks: readonly IncompleteRanges[], range: TokenRange): NodeId[] {
  return marks.filter(({ ranges }) => overlaps(ranges, range)).map(({ node }) => node)
}

/** Cuts the range so that each replica is complete in all of a piece or in none of it. */
export function splitAtMarks(marks: readonly Pick<IncompleteRanges, "ranges">[], range: TokenRange): TokenRange[] {
  return marks.length === 0
    ? [range]
    : splitBy(
        range,
        marks.flatMap(({ ranges }) => ranges),
      )
}
