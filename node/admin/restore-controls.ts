// A node's side of a restore; cli/backup/restore-backup.ts drives the steps. `restoretables` creates the tables,
// `restorerows` writes a batch of rows, and `restorerest` adds the roles, the views and the original table options.
// Tables keep their ids, because rows and views refer to them.
import { dialectConflict } from "../../data/dialect-conflict.ts"
import { dialectNamed } from "../../data/dialect.ts"
import type { Change, ClusterMetadata, Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import { clusterShape } from "../../coordinator/cluster/cluster-shape.ts"
import { FEATURE_LEVEL, OWN_FEATURE_LEVEL, outdatedMessage } from "../../coordinator/cluster/features.ts"
import { requiredRelease, causeOf } from "../../coordinator/cluster/required-release.ts"
import { checkLongClusterings } from "../../coordinator/views/entries/key-limits.ts"
import { CONSISTENCY, RequestError } from "../../cql/errors.ts"
import { withoutLongKeys } from "../../cql/schema/upgraded-tables.ts"
import { withAllViewsCurrent } from "../../cql/views/stored/rule-copies.ts"
import { canonicalJson } from "../../data/canonical-json.ts"
import { decodeMutations } from "../../data/decode-mutation.ts"
import { firstTable } from "../../data/mutation-updates.ts"
import { rolesPatch } from "../../data/roles.ts"
import {
  FIRST_USER_TABLE,
  type KeyspaceDescriptor,
  type SchemaDescriptor,
  type TableDescriptor,
} from "../../data/schema.ts"
import { isImmediate, maintenanceOf } from "../../data/view-maintenance.ts"
import { completed } from "../../runtime/completed.ts"
import type { BackupManifest } from "./backup-manifest.ts"
import { backupRing } from "./backup-ring.ts"
import { OperationError } from "./member-operations.ts"
import { systemKeyspaces } from "../system-tables/system-keyspaces.ts"
import type { NodeParts } from "../wiring/wire-node.ts"
import { type Controls, wholeNumber, requiringAdminToken } from "./control.ts"
import { retriedWrite } from "./retried-write.ts"
import { defaultSemantics, withDefaultSemantics } from "../../data/view-semantics.ts"

/**
 * The gc_grace_seconds of a table while it is being restored. No tombstone may be purged during that time, because the
 * data it deletes may arrive later, in another batch.
 */
const LOADING_GRACE_SECONDS = 1_000_000_000
/** While a table is being restored, its comment is this and the name of the backup. Only that backup may continue. */
const LOADING_COMMENT = "Being restored from "
const APPLY_TIMEOUT_MS = 30_000
/** Thousands of rows queue at once. With a client's timeout, a slow replica would also get their hints and retries. */
const BATCH_TIMEOUT_MS = 30_000

type Definitions = Pick<BackupManifest, "schema" | "roles">

/** The body of a request. Commands before release 0.5.0 do not send the properties that identify the backup. */
interface RestoreRequest extends Definitions {
  readonly takenAt?: string
  readonly nodes?: readonly { readonly hostId: string }[]
}

export const RESTORE_CONTROLS: Controls = requiringAdminToken({
  // Older releases lack this operation, which is how the restore command detects that they would not check view rules.
  restorecheck: () => ({ featureLevel: OWN_FEATURE_LEVEL, checksDialect: true }),
  restoretables: async (node, parameters, body) => {
    const { now, loading, isBegun } = await planOf(node, parameters, body)
    if (!isBegun) {
      checkIsNew(now.schemaDescriptor)
      await proposeAndWait(node, { kind: "schema", expected: now.schemaEpoch, schema: loading })
    }
    return { ring: backupRing(node.metadata.current()) }
  },
  restorerows: async (node, _, body) => {
    const { schema } = node.metadata.current()
    if (
      decodeMutations(body).some(
        ({ table }) => schema.tableById(table)?.options.gcGraceSeconds !== LOADING_GRACE_SECONDS,
      )
    ) {
      throw new OperationError("These rows belong to a table that is not being restored")
    }
    const mutations: Buffer[] = []
    for (let at = 0; at < body.length; at += body.readUInt32BE(at)) {
      mutations.push(body.subarray(at, at + body.readUInt32BE(at)))
    }
    try {
      checkLongClusterings(body, mutations.length, node.metadata)
    } catch (error) {
      throw error instanceof RequestError ? new OperationError(error.message) : error
    }
    const byKeyspace = Map.groupBy(mutations, (each) => schema.tableById(firstTable(each))?.keyspace ?? "")
    await Promise.all([...byKeyspace].map(([keyspace, group]) => write(node, keyspace, group)))
  },
  restorerest: async (node, parameters, body) => {
    const { now, schema, roles, isBegun } = await planOf(node, parameters, body)
    if (!isBegun) throw new OperationError("The schema was changed during the restore")
    // Restore the roles first: once the schema is complete, the restore can no longer be rerun.
    if (roles.roles.length > 0)
      await proposeAndWait(node, { kind: "roles", expected: now.rolesEpoch, patch: rolesPatch(now.roles, roles) })
    await proposeAndWait(node, {
      kind: "schema",
      expected: now.schemaEpoch,
      schema: withViewsBuiltAt(schema, Math.floor(node.ports.clock.nowMicros() / 1e6)),
    })
  },
})

/**
 * Adapts the backup's schema and roles to this cluster. `now` is the current cluster metadata. `isBegun` is true if the
 * cluster already has the tables as `forLoading` defines them, and is waiting for rows.
 */
async function planOf(
  { metadata, config }: NodeParts,
  parameters: URLSearchParams,
  body: Buffer,
): Promise<Definitions & { now: Snapshot; loading: SchemaDescriptor; isBegun: boolean }> {
  await metadata.catchUpToLatest()
  const now = metadata.current()
  const backup = JSON.parse(body.toString()) as RestoreRequest
  checkTableIds(backup.schema)
  const conflict = dialectConflict(backup.schema, dialectNamed(config.dialect))
  if (conflict !== null) throw new OperationError(`The backup ${conflict}`)
  const factor = parameters.has("replication-factor") ? wholeNumber(parameters, "replication-factor", 1) : null
  const builtIn = now.schemaDescriptor.keyspaces.filter((keyspace) => !isUserKeyspace(keyspace))
  const users = withViewRules(backup.schema, metadata).keyspaces.filter(isUserKeyspace)
  const schema = {
    ...withDefaultSemantics(backup.schema, defaultSemantics(now.schemaDescriptor)),
    keyspaces: [...builtIn, ...users.map((keyspace) => withReplicationFactor(keyspace, now, factor))],
  }
  const loading = forLoading(schema, backup)
  return {
    now,
    loading,
    schema,
    roles: backup.roles,
    isBegun: withoutEpochs(now.schemaDescriptor) === withoutEpochs(loading),
  }
}

/**
 * Upgrades the backup's views to the current view rules, the version of the semantics that decide which rows a view has
 * (cql/views/stored/rules.ts). That is safe because views are rebuilt from their base tables. If a node is too old for
 * those rules, keeps the old ones, or throws if a view or table in the backup needs a newer release.
 */
function withViewRules(schema: SchemaDescriptor, metadata: ClusterMetadata): SchemaDescriptor {
  const { level, view } = requiredRelease(schema)
  const tooOld = level === FEATURE_LEVEL.none ? null : metadata.outdatedMember(level)
  if (tooOld !== null) throw new OperationError(outdatedMessage(tooOld, `Restoring ${causeOf({ level, view })}`))
  const outdated = metadata.outdatedMember(FEATURE_LEVEL.viewRules)
  if (outdated === null) return withAllViewsCurrent(schema)
  const keeping = schema.keyspaces.flatMap(({ tables }) => tables).find((each) => each.keepsVectors && !each.view)
  if (keeping !== undefined) {
    throw new OperationError(outdatedMessage(outdated, `Restoring table ${keeping.keyspace}.${keeping.name}`))
  }
  return withoutLongKeys(schema)
}

function checkIsNew({ nextTableId, keyspaces }: SchemaDescriptor): void {
  if (nextTableId === FIRST_USER_TABLE && !keyspaces.some(isUserKeyspace)) return
  const { comment = "" } = keyspaces.filter(isUserKeyspace).flatMap(({ tables }) => tables)[0]?.options ?? {}
  if (comment.startsWith(LOADING_COMMENT))
    throw new OperationError(
      `This cluster has part of ${comment.slice(LOADING_COMMENT.length)}: restore it again with the same options (in S3, name it with --backup), or use a new cluster`,
    )
  throw new OperationError("A backup is restored into a new cluster: this one has keyspaces, or has had tables")
}

/** Validates the ids in the backup, because they become the directory names of tables and indexes on every node. */
function checkTableIds({ keyspaces }: SchemaDescriptor): void {
  const tables = keyspaces.flatMap((keyspace) => keyspace.tables)
  for (const { id, name } of [...tables, ...tables.flatMap(({ indexes = [] }) => indexes)]) {
    if (!Number.isSafeInteger(id) || id < 0) throw new OperationError(`Invalid id '${id}' of ${name} in the backup`)
  }
}

/** Applies --replication-factor to a keyspace, and checks that the cluster has enough nodes for its replication. */
function withReplicationFactor(keyspace: KeyspaceDescriptor, now: Snapshot, factor: number | null): KeyspaceDescriptor {
  const { class: strategy = "", ...before } = keyspace.replication
  const nodeCounts = new Map(
    strategy.endsWith("SimpleStrategy")
      ? [["replication_factor", now.nodes.size]]
      : [...clusterShape(now).dataCenters].map(([name, { nodes }]) => [name, nodes]),
  )
  const factors =
    factor === null ? before : Object.fromEntries([...nodeCounts.keys()].map((name) => [name, String(factor)]))
  for (const [name, wanted] of Object.entries(factors)) {
    const nodes = nodeCounts.get(name) ?? 0
    if (Number(wanted) <= nodes) continue
    throw new OperationError(
      `Keyspace ${keyspace.name} has ${name}: ${wanted}, and there are ${nodes} nodes for that: choose a --replication-factor`,
    )
  }
  return { ...keyspace, replication: { class: strategy, ...factors } }
}

/**
 * Returns the schema to use while rows are loaded. It has no views, which are built afterwards, and CDC is off, because
 * restored rows are not changes.
 */
function forLoading(schema: SchemaDescriptor, { takenAt, nodes }: RestoreRequest): SchemaDescriptor {
  const mark =
    takenAt === undefined
      ? {}
      : { comment: `${LOADING_COMMENT}the backup of ${takenAt} with node ${nodes?.[0]?.hostId}` }
  const keyspaces = schema.keyspaces.map((keyspace) => ({
    ...keyspace,
    tables: keyspace.tables
      .filter(({ view, stage }) => view === null && stage === undefined)
      .map((table) => ({
        ...table,
        options: { ...table.options, gcGraceSeconds: LOADING_GRACE_SECONDS, cdc: false, ...mark },
      })),
  }))
  return { ...schema, keyspaces }
}

/**
 * Records `sinceSeconds` as the time of the last full build of each view that is refreshed on demand or on a schedule,
 * because the restore builds it again. Immediate views, which every write updates, are left unchanged.
 */
function withViewsBuiltAt(schema: SchemaDescriptor, sinceSeconds: number): SchemaDescriptor {
  const dated = (table: TableDescriptor): TableDescriptor =>
    table.view === null || isImmediate(table)
      ? table
      : { ...table, view: { ...table.view, maintenance: { ...maintenanceOf(table), sinceSeconds } } }
  return {
    ...schema,
    keyspaces: schema.keyspaces.map((keyspace) => ({ ...keyspace, tables: keyspace.tables.map(dated) })),
  }
}

function withoutEpochs({ keyspaces, nextTableId }: SchemaDescriptor): string {
  return canonicalJson([
    nextTableId,
    keyspaces.map((each) => ({
      ...each,
      tables: each.tables.map((table) => ({ ...table, epoch: 0, truncationEpoch: 0 })),
    })),
  ])
}

function isUserKeyspace({ name }: KeyspaceDescriptor): boolean {
  return !systemKeyspaces().some((system) => system.name === name)
}

async function proposeAndWait({ metadata, ports: { clock } }: NodeParts, what: Change): Promise<void> {
  await metadata.waitForAll(await metadata.propose(what), clock.monotonicMs() + APPLY_TIMEOUT_MS)
}

function write(
  { coordinator, ports: { clock } }: NodeParts,
  keyspace: string,
  mutations: readonly Buffer[],
): Promise<void> {
  const bytes = Buffer.concat(mutations)
  return retriedWrite(clock, "Run the restore again when all nodes are up", () =>
    completed((done) =>
      coordinator.write(keyspace, bytes, mutations.length, CONSISTENCY.all, "SIMPLE", {
        done,
        deadlineMs: clock.monotonicMs() + BATCH_TIMEOUT_MS,
      }),
    ),
  )
}
