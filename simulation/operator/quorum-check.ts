// The main check of the operator workload (run-operator.ts): reads every row through every possible quorum of its
// replicas.
//
// A client's read would trigger read repair, and so hide a lost write from the next quorum. Instead, each replica is
// read once, locally, and the responses are merged for each quorum with the coordinator's own merge function, without
// any repair. A quorum is possible if the best-connected coordinator could choose it now: its replicas are serving, and
// the coordinator sees them as up.
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import { quorum } from "../../coordinator/cluster/consistency.ts"
import { type DecodedResponse, mergeResponses } from "../../coordinator/reads/read-merge.ts"
import { ResponseWriter } from "../../coordinator/reads/read-response.ts"
import { readResponse } from "../../coordinator/reads/response-reader.ts"
import { sumOfShards } from "../../data/counters.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import { decodeClustering } from "../../data/row-format.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { NodeParts } from "../../node/wiring/wire-node.ts"
import { SIMULATION_START_MICROS } from "../../runtime/simulated/scheduler.ts"
import { wholeTable } from "../cluster/cluster.ts"
import type { Value } from "./model.ts"
import { TABLES } from "./traffic.ts"
import { numberOf, placementOf } from "./numbers.ts"
import type { World } from "./world.ts"

export interface FoundRow {
  /** The partition key, then the clustering columns. */
  readonly key: readonly number[]
  /** The value of the only regular column. */
  readonly value: Value
}

/** The merged response of one quorum for one partition. `reader` describes the quorum. */
export interface QuorumResponse {
  readonly reader: string
  readonly partition: number
  readonly rows: readonly FoundRow[]
}

/** Fails the run at the first row that the model does not allow. REQUIRES: no client statement is running. */
export async function checkQuorums(world: World): Promise<void> {
  const { model } = world
  for (const table of world.fleet.snapshot.schema.keyspaces.get("ks")?.tables.values() ?? []) {
    if (!TABLES.includes(table.name) && !model.extraTables.has(table.name)) continue
    const expected = Map.groupBy(model.rowsOf(table.name), ({ k }) => k)
    for (const { reader, partition, rows } of await readQuorums(world, table, [...expected.keys()])) {
      const foreign = rows.find(({ key: [, c = 0] }) => model.find(table.name, partition, c) === null)
      if (foreign !== undefined) {
        world.fail(`${reader} finds a row in ks.${table.name} that was never written to it: ${JSON.stringify(foreign)}`)
      }
      for (const row of expected.get(partition) ?? []) {
        world.expectValue(row, rows.find(({ key }) => key[1] === row.c)?.value ?? null, reader)
      }
    }
  }
}

/**
 * Returns every quorum's response for the given partitions, and for all others that some replica holds. Returns an
 * empty list if the metadata changes or a replica stops during the reads.
 */
export async function readQuorums(
  world: World,
  table: TableSchema,
  partitions: readonly number[],
): Promise<QuorumResponse[]> {
  const { snapshot } = world.fleet
  const command = wholeTable(table, Math.floor((SIMULATION_START_MICROS / 1000 + world.nowMs) / 1000))
  const nodes = readableNodes(world, snapshot)
  const answers = await Promise.all(nodes.map((parts) => readReplica(world, parts, command)))
  if (world.fleet.snapshot !== snapshot || answers.includes(null)) return []
  const replication = snapshot.replication("ks")
  const size = quorum((replication.readers ?? replication).factor)
  const byNode = new Map(
    (answers as DecodedResponse[]).map(({ node, partitions: held }) => [
      node,
      new Map(held.map((partition) => [partition.key.readInt32BE(), partition])),
    ]),
  )
  const keys = new Set([...partitions, ...[...byNode.values()].flatMap((held) => [...held.keys()])])
  return [...keys].flatMap((partition) => {
    const replicas = placementOf(snapshot, partition).read.filter((node) => byNode.has(node))
    return subsets(replicas, size).map((members) => {
      const versions = members.map((node) => ({ node, partitions: [byNode.get(node)?.get(partition) ?? []].flat() }))
      const reader = `the quorum of ${members.map((node) => snapshot.nodes.get(node)?.listenAddress).join(", ")}`
      return { reader, partition, rows: mergedRows(command, partition, versions) }
    })
  })
}

/**
 * Returns the nodes that the best-connected coordinator can read from. Nodes that are cut off, or that have not applied
 * the snapshot's metadata epoch, are left out.
 */
function readableNodes({ fleet }: World, { epoch }: Snapshot): NodeParts[] {
  const current = fleet.serving
    .filter(({ isCutOff }) => !isCutOff)
    .map((machine) => fleet.partsOf(machine))
    .filter(({ metadata }) => metadata.current().epoch === epoch)
  const reachableSets = current.map((one) =>
    current.filter((other) => one === other || one.heartbeats.isAlive(other.self)),
  )
  return reachableSets.toSorted((a, b) => b.length - a.length)[0] ?? []
}

async function readReplica({ fleet }: World, parts: NodeParts, command: ReadCommand): Promise<DecodedResponse | null> {
  const localTable = parts.metadata.current().schema.tableById(command.table.id)
  const machine = fleet.machines.find(({ hostId }) => hostId === parts.identity.hostId)
  if (localTable === null || machine === undefined) return null
  const writer = new ResponseWriter()
  const reading = Promise.resolve(parts.store.read({ ...command, table: localTable }, writer)).then(() => true)
  if ((await fleet.whileRunning(machine, reading)) === null) return null
  return { node: parts.self, partitions: readResponse(writer.out.take()) }
}

function mergedRows(command: ReadCommand, partition: number, versions: readonly DecodedResponse[]): FoundRow[] {
  const rows = mergeResponses(command, versions).partitions[0]?.rows ?? []
  return rows
    .filter(({ live }) => live)
    .map(({ row: { clustering, cells } }) => ({
      key: [partition, ...decodeClustering(clustering).map((bytes) => bytes.readInt32BE())],
      value: numberOf(command.table.name === "counters" ? sumOfShards(cells) : (cells[0]?.value ?? null)),
    }))
}

function subsets<T>(items: readonly T[], size: number): T[][] {
  if (size === 0) return [[]]
  return items.flatMap((first, index) => subsets(items.slice(index + 1), size - 1).map((rest) => [first, ...rest]))
}
