// Stores the acceptor's state as a row of system.paxos, a table that is local to each node. Its partition key is the
// user's partition key, and its clustering is the UUID of the user's table.
//
// Each cell's timestamp is its ballot's microseconds, so reconciliation keeps the latest promise, accepted proposal and
// commit in whatever order they are written. A commit's tombstones remove the accepted proposals up to its ballot. A
// commit therefore needs no read: it is one mutation holding both the user's update and this row, and can be applied
// and hinted like any write. A proposal's blob is its mutation, which starts with its size, followed by its lineage
// (the ids of recently decided updates; lineage.ts).
//
// An update expires relative to when it was first proposed, not to when its cell was written (lifetimes.ts). Its ballot
// may live longer and still supersedes earlier acceptances. It is then read as a proposal that changes nothing.
import { IncompleteError } from "../../data/store/damage.ts"
import { MutationWriter } from "../../data/rows/mutation.ts"
import { tablesOf } from "../../data/rows/mutation-updates.ts"
import type { LocalStore, RowSink } from "../../data/store/local-store.ts"
import { ByteReader, ByteWriter, copyOf, readInt32, readUint32 } from "../../data/support/bytes.ts"
import { FlatRow } from "../../data/rows/flat-row.ts"
import { readFlatRow, writeFlatRow } from "../../data/rows/flat-row-format.ts"
import { CELL_KIND } from "../../data/rows/row.ts"
import { clusteringEnd, clusteringStart, encodeClustering } from "../../data/rows/row-format.ts"
import type { Schema, TableSchema } from "../../data/schema/schema.ts"
import { highOf, lowOf } from "../../data/support/timestamp.ts"
import { tokenOf } from "../../data/ring/token.ts"
import type { Token } from "../../data/ring/topology.ts"
import { parseUuid } from "../../data/types/uuids.ts"
import { NO_LIMIT, type ReadCommand } from "../../data/store/read-command.ts"
import { Buffer, type MaybePromise, assert, isPromise } from "../../runtime/pure.ts"
import { type AcceptorState, NO_STATE, type Proposal } from "./acceptor.ts"
import { type Ballot, ballotOfUuid, laterBallot, writeBallotUuid } from "./ballot.ts"
import { replayExpirySeconds, stateTtlSeconds, updateExpirySeconds } from "./lifetimes.ts"
import { UPDATE_ID_BYTES, readLineage, writeLineage } from "./lineage.ts"

const NO_UPDATE = Buffer.alloc(0)
/** Expiry times are unsigned 32-bit numbers. */
const MAX_EXPIRY_SECONDS = 0xfffffffe
const UUID_BYTES = 16
const EPOCH_BYTES = 4
/** An upper bound on the size of a mutation of the row, excluding its key and proposal. */
const ROW_BYTES = 224

/** The columns of a proposal, in the order of their ids. */
type ProposalColumns = readonly [blob: string, ballot: string, epoch: string]
const COMMITTED: ProposalColumns = ["most_recent_commit", "most_recent_commit_at", "most_recent_commit_version"]
const ACCEPTED: ProposalColumns = ["proposal", "proposal_ballot", "proposal_version"]
const PROMISED = "in_progress_ballot"

/** Scratch space for the row that is being read or written, so that a Paxos step allocates no object per cell. */
const flat = new FlatRow()

export function paxosTable(schema: Schema): TableSchema {
  const table = schema.table("system", "paxos")
  assert(table !== null, "every release has system.paxos")
  return table
}

function columnId(paxos: TableSchema, name: string): number {
  const column = paxos.columnByName.get(name)
  assert(column !== undefined, "system.paxos has the column")
  return column.id
}

/** Caches each table's clustering. Parsing the UUID on every step would cost 5% of a conditional update. */
const clusterings = new WeakMap<TableSchema, Buffer>()

function clusteringOf(table: TableSchema): Buffer {
  const known = clusterings.get(table)
  if (known !== undefined) return known
  const uuid = parseUuid(table.descriptor.uuid)
  assert(uuid !== null, "tables have UUIDs")
  const clustering = encodeClustering([uuid])
  clusterings.set(table, clustering)
  return clustering
}

/**
 * Reads a partition's acceptor state. `validFrom` is the metadata epoch of the table's last TRUNCATE. Proposals and
 * commits from before it are omitted, but their ballots still count as `promised` and `settled`.
 */
export function loadState(
  store: LocalStore,
  paxos: TableSchema,
  table: TableSchema,
  key: Buffer,
  nowSeconds: number,
  validFrom: number,
): MaybePromise<AcceptorState> {
  const clustering = clusteringOf(table)
  const slice = { start: clustering, startInclusive: true, end: clustering, endInclusive: true }
  const command: ReadCommand = {
    table: paxos,
    nowSeconds,
    target: { kind: "partition", token: tokenOf(key), key },
    slices: [slice],
    reversed: false,
    limit: NO_LIMIT,
    perPartitionLimit: NO_LIMIT,
    after: null,
  }
  // A commit record claims that the replica has the commit's rows.
  if (store.damage.tables.has(table.id) && store.damage.affects({ ...command, table })) throw new IncompleteError(table)
  const sink = new StateSink(paxos, table, key, nowSeconds, validFrom)
  const reading = store.read(command, sink)
  return isPromise(reading) ? reading.then(() => sink.state) : sink.state
}

class StateSink implements RowSink {
  readonly #paxos: TableSchema
  readonly #table: TableSchema
  readonly #key: Buffer
  readonly #nowSeconds: number
  readonly #validFrom: number
  state = NO_STATE

  constructor(paxos: TableSchema, table: TableSchema, key: Buffer, nowSeconds: number, validFrom: number) {
    this.#key = key
    this.#table = table
    this.#paxos = paxos
    this.#nowSeconds = nowSeconds
    this.#validFrom = validFrom
  }
  partition(): void {}
  rangeTombstone(): void {}
  partitionEnd(): void {}
  row(bytes: Uint8Array, from: number): boolean {
    assert(readFlatRow(flat, bytes as Buffer, from), "system.paxos has only single cells")
    const accepted = this.#proposal(bytes as Buffer, ACCEPTED)
    const stored = this.#proposal(bytes as Buffer, COMMITTED)
    const committed = stored?.update.length === 0 ? expiredCommit(stored, this.#key) : stored
    const settled = laterBallot(accepted?.ballot ?? null, committed?.ballot ?? null)
    this.state = {
      promised: laterBallot(this.#ballot(bytes as Buffer, PROMISED), settled),
      accepted: this.#valid(accepted),
      committed: this.#valid(committed),
      settled,
    }
    return true
  }

  #valid(proposal: Proposal | null): Proposal | null {
    return proposal !== null && proposal.epoch >= this.#validFrom ? proposal : null
  }
  #proposal(bytes: Buffer, columns: ProposalColumns): Proposal | null {
    // A commit record counts until it is purged, because until then it shadows every earlier one. Another replica may
    // keep an earlier one for longer, and proposers would send that here again and again.
    const atSeconds = columns === COMMITTED ? 0 : this.#nowSeconds
    const ballot = this.#ballot(bytes, columns[1], atSeconds)
    if (ballot === null) return null
    const blob = this.#liveCell(columns[0])
    const epoch = this.#liveCell(columns[2], atSeconds)
    if (epoch < 0) return null
    const empty = { ballot, epoch: readInt32(bytes, flat.starts[epoch] as number), update: NO_UPDATE, lineage: [] }
    if (blob < 0) return empty
    const from = flat.starts[blob] as number
    const reader = new ByteReader(bytes, from, flat.ends[blob])
    reader.skip(reader.remaining === 0 ? 0 : readUint32(bytes, from), "update")
    const update = copyOf(bytes, from, reader.at)
    const proposal = {
      ballot,
      epoch: empty.epoch,
      update,
      lineage: readLineage(reader, reader.remaining / UPDATE_ID_BYTES),
    }
    // The cell may outlive the update if it is stored with a longer TTL, as it is if gc_grace_seconds has since been lowered.
    return this.#nowSeconds < updateExpirySeconds(this.#table, proposal) ? proposal : empty
  }
  #ballot(bytes: Buffer, name: string, atSeconds: number = this.#nowSeconds): Ballot | null {
    const cell = this.#liveCell(name, atSeconds)
    return cell < 0 ? null : ballotOfUuid(bytes, flat.starts[cell])
  }
  /** Returns the index of the column's live cell, or -1 if there is none. */
  #liveCell(name: string, atSeconds: number = this.#nowSeconds): number {
    const cell = flat.find(columnId(this.#paxos, name), 0)
    if (cell < 0 || flat.kinds[cell] === CELL_KIND.tombstone) return -1
    return flat.kinds[cell] === CELL_KIND.plain || (flat.expiries[cell] as number) >>> 0 > atSeconds ? cell : -1
  }
}

/**
 * Stands in for a commit whose update has expired. Proposers forward a commit's update to replicas that lack it, so it
 * must still be a valid mutation; this one updates no table.
 */
function expiredCommit({ ballot, epoch }: Proposal, key: Buffer): Proposal {
  const writer = new MutationWriter(ROW_BYTES + key.length)
  writer.begin(key, 0, key.length)
  return { ballot, epoch, update: Buffer.from(writer.end()), lineage: [ballot.micros] }
}

/** Converts a page of system.paxos into mutations: at most one for each partition of each table in the keyspace. */
export abstract class PaxosPage implements RowSink {
  readonly mutations: Buffer[] = []
  live = 0
  last: ReadCommand["after"] = null
  protected readonly paxos: TableSchema
  readonly #tables: ReadonlyMap<string, TableSchema>
  protected readonly nowSeconds: number

  constructor(schema: Schema, keyspace: string, nowSeconds: number) {
    const tables = [...(schema.keyspaces.get(keyspace)?.tables.values() ?? [])].filter(({ kind }) => kind === "table")
    this.paxos = paxosTable(schema)
    this.#tables = new Map(tables.map((table) => [clusteringOf(table).toString("hex"), table]))
    this.nowSeconds = nowSeconds
  }
  partition({ high, low }: Token, key: Uint8Array): void {
    this.last = { token: { high, low }, key: Buffer.from(key), clustering: null }
  }
  rangeTombstone(): void {}
  partitionEnd(): void {}
  row(bytes: Uint8Array, from: number, _to: number, live: boolean): boolean {
    assert(this.last !== null, "a row has a partition")
    const clustering = Buffer.from(bytes.subarray(clusteringStart(from), clusteringEnd(bytes as Buffer, from)))
    this.last = { ...this.last, clustering }
    if (live) this.live++
    const table = this.#tables.get(clustering.toString("hex"))
    if (table === undefined) return true
    const key = Buffer.from(this.last.key)
    const sink = new StateSink(this.paxos, table, key, this.nowSeconds, 0)
    sink.row(bytes, from)
    const mutation = this.mutationOf(sink.state, table, key)
    if (mutation !== null) this.mutations.push(mutation)
    return true
  }

  protected abstract mutationOf(state: AcceptorState, table: TableSchema, key: Buffer): Buffer | null
}

/**
 * For a range movement: converts a page of another node's system.paxos into mutations that make this node accept the
 * latest proposals. A commit is downgraded to an acceptance, because a commit record would claim that this node has the
 * commit's rows. The next round finishes the proposal if necessary.
 */
export class LatestProposals extends PaxosPage {
  protected mutationOf({ accepted, committed }: AcceptorState, table: TableSchema, key: Buffer): Buffer | null {
    // A commit removes all proposals up to its ballot, so an accepted proposal that remains is newer.
    const latest = accepted ?? committed
    if (latest === null) return null
    // Finishing an acceptance writes its update again, which for a commit is safe only within gc_grace_seconds.
    const expirySeconds = (latest === committed ? replayExpirySeconds : updateExpirySeconds)(table, latest)
    return acceptMutation(this.paxos, table, key, latest, this.nowSeconds, expirySeconds)
  }
}

/** Extracts from a page of this node's system.paxos the committed updates that are still safe to write again. */
export class CommittedUpdates extends PaxosPage {
  protected mutationOf({ committed }: AcceptorState, table: TableSchema): Buffer | null {
    if (committed === null || committed.epoch < table.descriptor.truncationEpoch) return null
    if (this.nowSeconds >= replayExpirySeconds(table, committed)) return null
    return tablesOf(committed.update).length === 0 ? null : committed.update
  }
}

/**
 * Builds the cells that one Paxos message writes. They must be set in column order. REQUIRES: only one row is built at
 * a time, because all share the scratch row.
 */
class PaxosRow {
  readonly #paxos: TableSchema
  readonly #ballot: Ballot
  readonly #nowSeconds: number
  readonly #ttlSeconds: number
  readonly #expirySeconds: number
  /** The cell values: the ballot, followed by the epoch and blob if there is a proposal. */
  readonly #values: ByteWriter

  constructor(paxos: TableSchema, table: TableSchema, ballot: Ballot, proposal: Proposal | null, nowSeconds: number) {
    this.#paxos = paxos
    this.#ballot = ballot
    this.#nowSeconds = nowSeconds
    this.#ttlSeconds = stateTtlSeconds(table)
    this.#expirySeconds = Math.max(nowSeconds, Math.floor(ballot.micros / 1e6)) + this.#ttlSeconds
    const clustering = clusteringOf(table)
    flat.clear(clustering, 0, clustering.length)
    this.#values = new ByteWriter(
      UUID_BYTES +
        (proposal === null ? 0 : EPOCH_BYTES + proposal.update.length + UPDATE_ID_BYTES * proposal.lineage.length),
    )
    writeBallotUuid(ballot, this.#values)
    if (proposal === null) return
    this.#values.int32(proposal.epoch)
    this.#values.bytes(proposal.update)
    writeLineage(proposal.lineage, this.#values)
  }

  setBallot(name: string): void {
    this.#set(name, this.#expirySeconds, 0, UUID_BYTES)
  }
  setProposal(columns: ProposalColumns, updateExpiresAt: number): void {
    this.#set(columns[0], updateExpiresAt, UUID_BYTES + EPOCH_BYTES, this.#values.length)
    this.setBallot(columns[1])
    this.#set(columns[2], this.#expirySeconds, UUID_BYTES, UUID_BYTES + EPOCH_BYTES)
  }
  remove(columns: ProposalColumns): void {
    for (const name of columns) this.#set(name, null, 0, 0)
  }

  /** Appends a cell, or a tombstone if `expirySeconds` is null. */
  #set(name: string, expirySeconds: number | null, from: number, to: number): void {
    const column = columnId(this.#paxos, name)
    const cell = flat.count++
    assert(cell === 0 || (flat.columns[cell - 1] as number) < column, "columns ascend")
    flat.columns[cell] = column
    flat.kinds[cell] = expirySeconds === null ? CELL_KIND.tombstone : CELL_KIND.expiring
    flat.highs[cell] = highOf(this.#ballot.micros)
    flat.lows[cell] = lowOf(this.#ballot.micros)
    flat.ttls[cell] = expirySeconds === null ? 0 : this.#ttlSeconds
    flat.expiries[cell] = Math.min(expirySeconds ?? this.#nowSeconds, MAX_EXPIRY_SECONDS)
    flat.sources[cell] = this.#values.buffer
    flat.starts[cell] = from
    flat.ends[cell] = to
  }

  /**
   * Encodes the row as a mutation. If `update`, a mutation of the same key, is given, the row is appended to a copy of
   * it.
   */
  mutation(key: Buffer, update: Buffer | null = null): Buffer {
    assert(flat.count > 0 && flat.sources[0] === this.#values.buffer, "only one row is built at a time")
    const writer = new MutationWriter(ROW_BYTES + (update ?? key).length + this.#values.length)
    if (update === null) writer.begin(key, 0, key.length)
    else writer.beginFrom(update)
    writer.beginUpdate(this.#paxos.id)
    writer.beginItem()
    writeFlatRow(flat, writer.out)
    writer.endUpdate()
    return writer.end()
  }
}

export function promiseMutation(
  paxos: TableSchema,
  table: TableSchema,
  key: Buffer,
  ballot: Ballot,
  nowSeconds: number,
): Buffer {
  const row = new PaxosRow(paxos, table, ballot, null, nowSeconds)
  row.setBallot(PROMISED)
  return row.mutation(key)
}

export function acceptMutation(
  paxos: TableSchema,
  table: TableSchema,
  key: Buffer,
  proposal: Proposal,
  nowSeconds: number,
  updateExpiresAt = updateExpirySeconds(table, proposal),
): Buffer {
  const row = new PaxosRow(paxos, table, proposal.ballot, proposal, nowSeconds)
  row.setBallot(PROMISED)
  row.setProposal(ACCEPTED, updateExpiresAt)
  return row.mutation(key)
}

/** Builds one mutation with the user's update and its commit record. REQUIRES: the update is not empty. */
export function commitMutation(
  schema: Schema,
  table: TableSchema,
  key: Buffer,
  proposal: Proposal,
  nowSeconds: number,
): Buffer {
  return commitRow(schema, table, proposal, nowSeconds).mutation(key, proposal.update)
}

/** Builds a mutation with only the commit record, for a replica that has received the rows in another way. */
export function commitRecordMutation(
  schema: Schema,
  table: TableSchema,
  key: Buffer,
  proposal: Proposal,
  nowSeconds: number,
): Buffer {
  return commitRow(schema, table, proposal, nowSeconds).mutation(key)
}

function commitRow(schema: Schema, table: TableSchema, proposal: Proposal, nowSeconds: number): PaxosRow {
  const row = new PaxosRow(paxosTable(schema), table, proposal.ballot, proposal, nowSeconds)
  row.setProposal(COMMITTED, updateExpirySeconds(table, proposal))
  row.remove(ACCEPTED)
  return row
}
