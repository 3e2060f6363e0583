// Turns the cluster metadata state into the Snapshot that the rest of the code queries.
import { evaluatorOf } from "../../cql/expressions/computation.ts"
import type { Epoch, KeyspaceSchema, Schema, SchemaDescriptor, TableId, TableSchema } from "../../data/schema/schema.ts"
import { resolveSchema } from "../../data/schema/resolve-schema.ts"
import { NO_ROLES, type RolesDescriptor } from "../../data/schema/roles.ts"
import type { NodeDescriptor, Placement } from "../../data/ring/topology.ts"
import { buildsByView } from "./build-index.ts"
import { ClusterDamage, NO_DAMAGE } from "./cluster-damage.ts"
import type { Snapshot } from "./cluster-metadata.ts"
import type { Move } from "./move.ts"
import { ringMembers } from "./moves.ts"
import { type PlacedRange, TokenRing } from "./placement.ts"
import { type Protection, UNPROTECTED } from "./protection.ts"
import { RELEASE } from "./release.ts"
import type { Replication, ReplicationOptions } from "./replication.ts"
import { replicationIn } from "./replication-changes.ts"
import { NO_VIEW_JOBS, type ViewJobsState } from "./view-jobs.ts"
import { type FillRecords, NO_FILLS } from "./fill-records.ts"
import { HomeRing, homeTablesOf } from "./home.ts"
import { type MetadataState, unfencedRingEpoch } from "./metadata-state.ts"

/**
 * Builds the Snapshot of a state, as the node `self` sees it. `system` holds the built-in keyspaces. Unchanged parts are
 * reused from `previous`.
 */
export function buildSnapshot(
  state: MetadataState,
  system: readonly KeyspaceSchema[],
  previous: Snapshot | null,
  self: number | null = null,
): Snapshot {
  const schema =
    previous !== null && previous.schemaDescriptor === state.schema
      ? previous.schema
      : resolveSchema(state.schema, system, evaluatorOf, previous?.schema)
  const centre = state.nodes.find(({ node }) => node === self)?.dataCenter ?? ""
  return new StateSnapshot(state, schema, previous instanceof StateSnapshot ? previous : null, centre)
}

class StateSnapshot implements Snapshot {
  readonly state: MetadataState
  readonly schema: Schema
  readonly nodes: ReadonlyMap<number, NodeDescriptor>
  readonly viewBuilds: ReadonlyMap<TableId, ReadonlyMap<number, "STARTED" | "SUCCESS">>
  readonly damage: ClusterDamage
  readonly homeRing: HomeRing
  readonly #ring: TokenRing
  #home: Snapshot | null = null
  #homeTables: ReadonlySet<TableId> | null = null

  constructor(state: MetadataState, schema: Schema, previous: StateSnapshot | null, centre: string) {
    this.homeRing = previous?.homeRing.centre === centre ? previous.homeRing : new HomeRing(centre)
    this.state = state
    this.schema = schema
    this.nodes =
      previous?.state.nodes === state.nodes ? previous.nodes : new Map(state.nodes.map((node) => [node.node, node]))
    this.viewBuilds = buildsByView(state.viewBuilds)
    this.damage = new ClusterDamage(state.damage ?? NO_DAMAGE, schema, this.nodes)
    const replications = new Map([...schema.keyspaces].map(([name, each]) => [name, replicationIn(state, each)]))
    const earlier = previous === null ? null : previous.#ring
    this.#ring = new TokenRing(
      ringMembers(state),
      replications,
      state.ringEpoch,
      state.move?.step === "switch",
      earlier,
    )
  }

  get epoch(): Epoch {
    return this.state.epoch
  }
  get clusterName(): string {
    return this.state.clusterName
  }
  get isUpgraded(): boolean {
    return this.state.release === RELEASE
  }
  get schemaEpoch(): Epoch {
    return this.state.schemaEpoch
  }
  get ringEpoch(): Epoch {
    return this.state.ringEpoch
  }
  get cleanup(): MetadataState["cleanup"] {
    return this.state.cleanup
  }
  get unfencedRingEpoch(): Epoch {
    return unfencedRingEpoch(this.state)
  }
  get viewJobs(): ViewJobsState {
    return this.state.viewJobs ?? NO_VIEW_JOBS
  }
  get fills(): FillRecords {
    return this.state.fills ?? NO_FILLS
  }
  get voterCentre(): string | undefined {
    return this.state.voterCentre
  }
  get move(): Move | null {
    return this.state.move
  }
  get formerReplications(): ReadonlyMap<string, ReplicationOptions> {
    return new Map(Object.entries(this.state.readReplications ?? {}))
  }
  get spreadKeyspaces(): readonly string[] | null {
    return this.state.release === undefined ? null : (this.state.spreadKeyspaces ?? [])
  }
  get schemaDescriptor(): SchemaDescriptor {
    return this.state.schema
  }
  get roles(): RolesDescriptor {
    return this.state.roles ?? NO_ROLES
  }
  get rolesEpoch(): Epoch {
    return this.state.rolesEpoch ?? 0
  }
  get protection(): Protection {
    return this.state.protection ?? UNPROTECTED
  }
  get home(): Snapshot {
    return (this.#home ??= new HomeSnapshot(this))
  }
  scopeOf({ id, keyspace }: Pick<TableSchema, "id" | "keyspace">): Snapshot {
    this.#homeTables ??= homeTablesOf(this.state)
    return this.#homeTables.has(id) && this.homeRing.cuts(this.#ring.replication(keyspace)) ? this.home : this
  }
  placement(keyspace: string, tokenHigh: number, tokenLow: number): Placement {
    return this.#ring.placement(keyspace, tokenHigh, tokenLow)
  }
  ranges(keyspace: string): readonly PlacedRange[] {
    return this.#ring.ranges(keyspace)
  }
  ownersEpoch(keyspace: string): Epoch {
    return this.#ring.ownersEpoch(keyspace)
  }
  replication(keyspace: string): Replication {
    return this.#ring.replication(keyspace)
  }
  truncationEpoch(table: TableId): Epoch {
    return this.schema.tableById(table)?.descriptor.truncationEpoch || (this.state.systemTruncations[table] ?? 0)
  }
}

class HomeSnapshot extends StateSnapshot {
  override readonly nodes: ReadonlyMap<number, NodeDescriptor>
  readonly #whole: StateSnapshot

  constructor(whole: StateSnapshot) {
    const { state, schema, homeRing } = whole
    super(state, schema, whole, homeRing.centre)
    this.#whole = whole
    this.nodes = new Map([...whole.nodes].filter(([, { dataCenter }]) => dataCenter === homeRing.centre))
  }

  override get home(): Snapshot {
    return this
  }
  override scopeOf(table: Pick<TableSchema, "id" | "keyspace">): Snapshot {
    return this.#whole.scopeOf(table)
  }
  override placement(keyspace: string, tokenHigh: number, tokenLow: number): Placement {
    const placement = this.#whole.placement(keyspace, tokenHigh, tokenLow)
    return this.#isCut(keyspace) ? this.homeRing.placement(placement, this.nodes) : placement
  }
  override ranges(keyspace: string): readonly PlacedRange[] {
    const ranges = this.#whole.ranges(keyspace)
    return this.#isCut(keyspace) ? this.homeRing.ranges(ranges, this.nodes) : ranges
  }
  override replication(keyspace: string): Replication {
    const replication = this.#whole.replication(keyspace)
    return this.#isCut(keyspace) ? this.homeRing.replication(replication) : replication
  }

  #isCut(keyspace: string): boolean {
    return this.homeRing.cuts(this.#whole.replication(keyspace))
  }
}
