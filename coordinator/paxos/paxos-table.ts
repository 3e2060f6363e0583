// The acceptor's state as a row of system.paxos, which every node keeps for itself: partition key is the user's partition
// key, clustering the user's table.
//
// Each cell has its ballot's microseconds as timestamp, so that reconciliation keeps the latest promise, the latest accepted
// proposal and the latest commit, in whatever order they are written; a commit's tombstones remove proposals up to it. So a
// commit needs no read: it is one mutation with the user's update and this row's, applied as any write and kept as any hint.
// The blob of a proposal is its mutation, which says its own size, and behind it its lineage.
// Rows expire when nobody has touched the partition for a while, as in Cassandra.
import { MutationWriter } from "../../data/mutation.ts"
import type { LocalStore, RowSink } from "../../data/local-store.ts"
import { ByteReader, ByteWriter } from "../../data/bytes.ts"
import { isLiveCell } from "../../data/reconcile.ts"
import { CELL_KIND, type Cell, type Row } from "../../data/row.ts"
import { clusteringEnd, clusteringStart, decodeRow, encodeClustering } from "../../data/row-format.ts"
import type { Schema, TableSchema } from "../../data/schema.ts"
import { highOf, lowOf } from "../../data/timestamp.ts"
import { tokenOf } from "../../data/token.ts"
import type { Token } from "../../data/topology.ts"
import { parseUuid } from "../../data/types/uuids.ts"
import { NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import { Buffer, type Maybe, assert, isPromise } from "../../runtime/pure.ts"
import type { AcceptorState, Proposal } from "./acceptor.ts"
import { type Ballot, ballotOfUuid, ballotUuid, laterBallot } from "./ballot.ts"
import { NAME_BYTES, readLineage, writeLineage } from "./lineage.ts"

const MIN_TTL_SECONDS = 3 * 3600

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

/** Parsing the table's UUID for each step took a twentieth of a conditional update. */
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

/** Reads the state. What was proposed or committed before `validFrom` (an epoch) is left out; its ballots still count. */
export function loadState(store: LocalStore, paxos: TableSchema, table: TableSchema, key: Buffer, nowSeconds: number, validFrom: number): Maybe<AcceptorState> {
  const clustering = clusteringOf(table)
  const slice = { start: clustering, startInclusive: true, end: clustering, endInclusive: true }
  const command: ReadCommand = {
    table: paxos, nowSeconds, target: { kind: "partition", token: tokenOf(key), key }, slices: [slice], reversed: false, limit: NO_LIMIT, perPartitionLimit: NO_LIMIT, after: null,
  }
  const sink = new StateSink(paxos, nowSeconds, validFrom)
  const reading = store.read(command, sink)
  return isPromise(reading) ? reading.then(() => sink.state()) : sink.state()
}

class StateSink implements RowSink {
  readonly #paxos: TableSchema
  readonly #nowSeconds: number
  readonly #validFrom: number
  #row: Row | null = null

  constructor(paxos: TableSchema, nowSeconds: number, validFrom: number) {
    this.#paxos = paxos
    this.#nowSeconds = nowSeconds
    this.#validFrom = validFrom
  }
  partition(): void {}
  rangeTombstone(): void {}
  partitionEnd(): void {}
  row(bytes: Uint8Array, from: number, to: number): boolean {
    // A copy: the values of the state are views of it.
    this.#row = decodeRow(new ByteReader(Buffer.from(bytes.subarray(from, to))))
    return true
  }

  state(): AcceptorState {
    const accepted = this.#proposal("proposal_ballot", "proposal", "proposal_version")
    const committed = this.#proposal("most_recent_commit_at", "most_recent_commit", "most_recent_commit_version")
    const settled = laterBallot(accepted?.ballot ?? null, committed?.ballot ?? null)
    return { promised: laterBallot(this.#ballot("in_progress_ballot"), settled), accepted: this.#valid(accepted), committed: this.#valid(committed), settled }
  }

  #valid(proposal: Proposal | null): Proposal | null {
    return proposal !== null && proposal.epoch >= this.#validFrom ? proposal : null
  }
  #proposal(ballotName: string, updateName: string, epochName: string): Proposal | null {
    const ballot = this.#ballot(ballotName)
    const blob = this.#value(updateName)
    const epoch = this.#value(epochName)
    if (ballot === null || blob === null || epoch === null) return null
    const reader = new ByteReader(blob)
    const update = reader.bytes(blob.length === 0 ? 0 : blob.readUInt32BE(0), "update")
    return { ballot, update, epoch: epoch.readInt32BE(0), lineage: readLineage(reader, reader.remaining / NAME_BYTES) }
  }
  #ballot(name: string): Ballot | null {
    const value = this.#value(name)
    return value === null ? null : ballotOfUuid(value)
  }
  #value(name: string): Buffer | null {
    const id = columnId(this.#paxos, name)
    const cell = this.#row?.cells.find(({ column }) => column === id)
    return cell === undefined || !isLiveCell(cell, this.#nowSeconds) ? null : (cell.value as Buffer)
  }
}

/**
 * A page of another node's system.paxos, as mutations that make this node accept the latest proposal of each partition of a keyspace.
 * A commit becomes a mere acceptance: to know of a commit says that one has its rows. The next round finishes it if need be.
 */
export class LatestProposals implements RowSink {
  readonly mutations: Buffer[] = []
  live = 0
  last: ReadCommand["after"] = null
  readonly #paxos: TableSchema
  readonly #tables: ReadonlyMap<string, TableSchema>
  readonly #nowSeconds: number

  constructor(schema: Schema, keyspace: string, nowSeconds: number) {
    const tables = [...(schema.keyspaces.get(keyspace)?.tables.values() ?? [])].filter(({ kind }) => kind === "table")
    this.#paxos = paxosTable(schema)
    this.#tables = new Map(tables.map((table) => [clusteringOf(table).toString("hex"), table]))
    this.#nowSeconds = nowSeconds
  }
  partition({ high, low }: Token, key: Uint8Array): void {
    this.last = { token: { high, low }, key: Buffer.from(key), clustering: null }
  }
  rangeTombstone(): void {}
  partitionEnd(): void {}
  row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    assert(this.last !== null, "a row has a partition")
    const clustering = Buffer.from(bytes.subarray(clusteringStart(from), clusteringEnd(bytes as Buffer, from)))
    this.last = { ...this.last, clustering }
    if (live) this.live++
    const table = this.#tables.get(clustering.toString("hex"))
    if (table === undefined) return true
    const sink = new StateSink(this.#paxos, this.#nowSeconds, 0)
    sink.row(bytes, from, to)
    // A commit has removed all proposals up to it.
    const { accepted, committed } = sink.state()
    const latest = accepted ?? committed
    if (latest === null) return true
    // It expires when the original does.
    const seconds = Math.floor(latest.ballot.micros / 1e6)
    this.mutations.push(acceptMutation(this.#paxos, table, Buffer.from(this.last.key), latest, seconds))
    return true
  }
}

/** Collects the cells of one message. */
class PaxosRow {
  readonly #paxos: TableSchema
  readonly #ballot: Ballot
  readonly #nowSeconds: number
  readonly #ttlSeconds: number
  readonly #cells: Cell[] = []

  constructor(paxos: TableSchema, table: TableSchema, ballot: Ballot, nowSeconds: number) {
    this.#paxos = paxos
    this.#ballot = ballot
    this.#nowSeconds = nowSeconds
    this.#ttlSeconds = Math.max(MIN_TTL_SECONDS, table.options.gcGraceSeconds)
  }

  /** Null removes. */
  set(name: string, value: Buffer | null): void {
    const { micros } = this.#ballot
    const expiresAt = this.#nowSeconds + (value === null ? 0 : this.#ttlSeconds)
    this.#cells.push({
      column: columnId(this.#paxos, name), path: null, kind: value === null ? CELL_KIND.tombstone : CELL_KIND.expiring, timestampHigh: highOf(micros), timestampLow: lowOf(micros),
      ttlSeconds: value === null ? 0 : this.#ttlSeconds, expiresAt, value,
    })
  }

  setProposal({ ballot, update, epoch, lineage }: Proposal, ballotName: string, updateName: string, epochName: string): void {
    const version = Buffer.allocUnsafe(4)
    version.writeInt32BE(epoch)
    this.set(ballotName, ballotUuid(ballot))
    const blob = new ByteWriter(update.length + NAME_BYTES * lineage.length)
    blob.bytes(update)
    writeLineage(lineage, blob)
    this.set(updateName, blob.view())
    this.set(epochName, version)
  }

  /** The row alone, or behind `update`, a mutation of the same key. */
  mutation(table: TableSchema, key: Buffer, update: Buffer | null = null): Buffer {
    const writer = new MutationWriter(512)
    if (update === null) writer.begin(key, 0, key.length)
    else writer.beginFrom(update)
    writer.beginUpdate(this.#paxos.id)
    const cells = this.#cells.toSorted((a, b) => a.column - b.column)
    writer.row({ isStatic: false, clustering: clusteringOf(table), marker: null, deletion: null, complexDeletions: [], cells })
    writer.endUpdate()
    return writer.end()
  }
}

export function promiseMutation(paxos: TableSchema, table: TableSchema, key: Buffer, ballot: Ballot, nowSeconds: number): Buffer {
  const row = new PaxosRow(paxos, table, ballot, nowSeconds)
  row.set("in_progress_ballot", ballotUuid(ballot))
  return row.mutation(table, key)
}

export function acceptMutation(paxos: TableSchema, table: TableSchema, key: Buffer, proposal: Proposal, nowSeconds: number): Buffer {
  const row = new PaxosRow(paxos, table, proposal.ballot, nowSeconds)
  row.set("in_progress_ballot", ballotUuid(proposal.ballot))
  row.setProposal(proposal, "proposal_ballot", "proposal", "proposal_version")
  return row.mutation(table, key)
}

/** The user's update, and that it is committed: one mutation. REQUIRES: the update is not empty. */
export function commitMutation(schema: Schema, table: TableSchema, key: Buffer, proposal: Proposal, nowSeconds: number): Buffer {
  const row = new PaxosRow(paxosTable(schema), table, proposal.ballot, nowSeconds)
  row.setProposal(proposal, "most_recent_commit_at", "most_recent_commit", "most_recent_commit_version")
  for (const name of ["proposal_ballot", "proposal", "proposal_version"]) row.set(name, null)
  return row.mutation(table, key, proposal.update)
}
