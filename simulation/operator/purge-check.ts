// Checks every purge in a run of the operator workload (run-operator.ts), without regard to how the node decided on it:
// no other replica may still show data that the purged tombstones covered.
//
// The node's table is read before and after the compaction. Merging the earlier contents into the later ones and another
// replica's must change no live row. A replica that is down is checked when it next opens its store, before it can be
// repaired. An incomplete range may show anything, because a refill discards it, but its replica must not purge.
import { type DecodedResponse, mergeResponses } from "../../coordinator/reads/read-merge.ts"
import type { CompactionRecord } from "../../data/store/local-store.ts"
import type { ReadCommand } from "../../data/store/read-command.ts"
import { decodeClustering } from "../../data/rows/row-format.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { typeName } from "../../data/types/type-name.ts"
import type { NodePorts } from "../../node/ports.ts"
import { SIMULATION_START_MICROS } from "../../runtime/simulated/scheduler.ts"
import { wholeTable } from "../cluster/cluster.ts"
import type { Fleet, Machine } from "./fleet.ts"
import type { Model } from "./model.ts"
import { isKeyIn, numberOf, placementOf } from "./numbers.ts"
import { type Contents, readContents } from "./replica-contents.ts"

/** The parts of the run's World (world.ts) that the check uses. */
interface World {
  readonly fleet: Fleet
  readonly model: Model
  readonly nowMs: number
  readonly lostHosts: ReadonlySet<string>
  fail(message: string): void
}

interface Purge {
  readonly purger: Machine
  readonly command: ReadCommand
  readonly before: Contents
  readonly after: Contents
}

/** The partitions of a purge that one replica has, as of that replica's disk. */
interface Duty {
  readonly purge: Purge
  readonly keys: readonly number[]
  readonly hostId: string
}

export class PurgeCheck {
  readonly #world: World
  readonly #postponed = new Map<Machine, Duty[]>()

  constructor(world: World) {
    this.#world = world
  }

  /** Call this when the machine's disk is rolled back. It may then lack tombstones that it once had. */
  forget(machine: Machine): void {
    this.#postponed.delete(machine)
  }

  /** Wraps a process's `openStore` port. */
  watch(machine: Machine, open: NodePorts["openStore"]): NodePorts["openStore"] {
    return async (parts) => {
      const started = new Map<string, { readonly table: TableSchema; readonly before: Promise<Contents | null> }>()
      const purging = (table: TableSchema, beforeSeconds: number): void => {
        parts.events.purging?.(table, beforeSeconds)
        if (machine.store?.damage.tables.has(table.id) === true)
          this.#world.fail(`${machine.name} purges ${table.keyspace}.${table.name} although its replica is incomplete`)
        if (table.keyspace === "ks" && table.options.gcGraceSeconds > 0 && hasIntKey(table))
          started.set(table.name, { table, before: this.#read(machine, table) })
      }
      const compacted = (record: CompactionRecord): void => {
        parts.events.compacted?.(record)
        const purge = record.keyspace === "ks" ? started.get(record.table) : undefined
        if (purge === undefined) return
        started.delete(record.table)
        // These two remove live rows on purpose, after a purge that was discarded.
        if (record.reason !== "cleanup" && record.reason !== "scrub")
          void this.#check(machine, purge.table, purge.before)
      }
      const store = await open({ ...parts, events: { ...parts.events, purging, compacted } })
      for (const duty of this.#postponed.get(machine)?.splice(0) ?? []) await this.#checkReplica(machine, duty)
      return store
    }
  }

  async #check(purger: Machine, table: TableSchema, reading: Promise<Contents | null>): Promise<void> {
    const { fleet, nowMs } = this.#world
    const [before, after] = await Promise.all([reading, this.#read(purger, table)])
    if (before === null || after === null || !fleet.machines.includes(purger)) return
    const command = wholeTable(table, Math.floor((SIMULATION_START_MICROS / 1000 + nowMs) / 1000))
    const purge = { purger, command, before, after }
    const { snapshot } = fleet
    const hostsOf = (key: number): (string | undefined)[] =>
      placementOf(snapshot, key).write.map((node) => snapshot.nodes.get(node)?.hostId)
    const owned = [...before.partitions.keys()].filter((key) => hostsOf(key).includes(purger.hostId))
    await Promise.all(
      fleet.machines
        .filter((machine) => machine !== purger)
        .map((machine) => {
          const { hostId } = machine
          return this.#checkReplica(machine, {
            purge,
            hostId,
            keys: owned.filter((key) => hostsOf(key).includes(hostId)),
          })
        }),
    )
  }

  async #checkReplica(replica: Machine, duty: Duty): Promise<void> {
    const { purge, keys, hostId } = duty
    const { purger, command, before, after } = purge
    if (keys.length === 0 || replica.hostId !== hostId || this.#world.lostHosts.has(hostId)) return
    const theirs = await this.#read(replica, command.table)
    if (theirs === null) return void this.#postponed.set(replica, [...(this.#postponed.get(replica) ?? []), duty])
    for (const key of keys) {
      if (isKeyIn([...theirs.marked, ...before.marked, ...after.marked], key)) continue
      const [shown, wanted] = [
        this.#liveRows(command, key, [theirs, after]),
        this.#liveRows(command, key, [theirs, after, before]),
      ]
      const uncovered = shown.find((row) => !wanted.includes(row))
      if (uncovered === undefined) continue
      this.#world.fail(
        `a tombstone was purged too early: ${purger.name} has purged the one that covers ${uncovered} ` +
          `in ks.${command.table.name} on ${replica.name}`,
      )
    }
  }

  /** Describes the live rows of the merged partition, except those that the model exempts. */
  #liveRows(command: ReadCommand, key: number, all: readonly Contents[]): string[] {
    const { model } = this.#world
    const { name, view } = command.table
    const versions = all.map((contents, node): DecodedResponse => ({
      node,
      partitions: [contents.partitions.get(key) ?? []].flat(),
    }))
    const rows = mergeResponses(command, versions).partitions[0]?.rows ?? []
    return rows.flatMap(({ live, row: { clustering, cells } }) => {
      const [first = 0, second = 0] = decodeClustering(clustering).map((bytes) => bytes.readInt32BE())
      const row = view === null ? model.find(name, key, first) : model.find("registers", first, second)
      if (!live || row?.exemption !== null || name === "counters") return []
      return `the row ${key}, ${first} = ${view === null ? numberOf(cells[0]?.value ?? null) : key}`
    })
  }

  #read(machine: Machine, table: TableSchema): Promise<Contents | null> {
    return readContents(this.#world.fleet, machine, wholeTable(table))
  }
}

/** The model's tables and its view have such keys. An extension's tables may have any, and the model lacks their rows. */
function hasIntKey({ partitionKey, clustering }: TableSchema): boolean {
  return partitionKey.length === 1 && [...partitionKey, ...clustering].every(({ type }) => typeName(type) === "int")
}
