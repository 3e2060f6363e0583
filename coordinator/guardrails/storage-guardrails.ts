// Guardrails on what a node has stored. No client is there to be told, so they write to the log, and flushes and compactions go on.
// How full a disk is reaches all coordinators with the heartbeats; they refuse the writes (request-guardrails.ts).
import { cqlLiteral } from "../../cql/terms/cql-literal.ts"
import { minOf } from "../../data/arrays.ts"
import type { LargePartition, PartitionMeasures } from "../../data/local-store.ts"
import { partitionKeyValues } from "../../data/partition-key.ts"
import { FIRST_USER_TABLE, type TableSchema } from "../../data/schema.ts"
import { Buffer } from "../../runtime/pure.ts"
import { violation } from "./guard.ts"
import { type GuardrailSettings, limitOf } from "./guardrail-settings.ts"
import { THRESHOLDS } from "./guardrail-texts.ts"

/** Cassandra's words for a disk below both thresholds, above the first, and above the second. Heartbeats carry the numbers. */
export const DISK_STATE = { spacious: 0, stuffed: 1, full: 2 } as const

const MAX_KEY_TEXT = 256

export interface DiskUsage {
  readonly sstableBytes: number
  readonly memtableBytes: number
  readonly freeBytes: number
}

type Log = Readonly<Record<"info" | "warn" | "error", (line: string) => void>>

export class StorageGuardrails {
  readonly #settings: GuardrailSettings
  readonly #log: Log
  #diskState: number = DISK_STATE.spacious
  readonly watchesDisk: boolean
  /** Null: partitions need not be measured. */
  readonly partitionLimits: PartitionMeasures | null

  constructor(settings: GuardrailSettings, log: Log) {
    this.#settings = settings
    this.#log = log
    const lowest = (name: string): number => minOf(this.#thresholds(name))
    const [size, tombstones] = [lowest("partition_size"), lowest("partition_tombstones")]
    this.partitionLimits = Math.min(size, tombstones) === Infinity ? null : { size, tombstones }
    this.watchesDisk = lowest("data_disk_usage_percentage") < Infinity
  }

  /** REQUIRES: it is above `partitionLimits`. */
  largePartition(table: TableSchema, path: string, { key, measure, value }: LargePartition): void {
    // Users have no say in the partitions of system tables and indexes.
    if (table.id < FIRST_USER_TABLE || table.descriptor.indexOf !== undefined) return
    const name = `partition_${measure}` as const
    const [warn, fail] = this.#thresholds(name)
    // Clients choose keys: none may begin a line of the log.
    const shown = keyText(table, key)
      .slice(0, MAX_KEY_TEXT)
      .replaceAll(/\p{Cc}/gu, "?")
    const what = `${table.keyspace}.${table.name}:${shown} on sstable ${path}`
    if (value > fail) this.#log.error(violation(name, THRESHOLDS[name].failure(what, value, fail)))
    else this.#log.warn(violation(name, THRESHOLDS[name].warning(what, value, warn)))
  }

  /** Gives a DISK_STATE, and logs it when it is a new one. */
  judgeDisk({ sstableBytes, memtableBytes, freeBytes }: DiskUsage): number {
    const roomBytes = Math.min(
      sstableBytes + freeBytes,
      limitOf(this.#settings, "data_disk_usage_max_disk_size") ?? Infinity,
    )
    const percent = roomBytes === 0 ? 100 : Math.ceil((100 * (sstableBytes + memtableBytes)) / roomBytes)
    const [warn, fail] = this.#thresholds("data_disk_usage_percentage")
    const state = percent > fail ? DISK_STATE.full : percent > warn ? DISK_STATE.stuffed : DISK_STATE.spacious
    if (state === this.#diskState) return state
    this.#diskState = state
    const { warning, failure } = THRESHOLDS.data_disk_usage_percentage
    if (state === DISK_STATE.full) this.#log.error(violation("local_data_disk_usage", failure("Full", percent, fail)))
    else if (state === DISK_STATE.stuffed)
      this.#log.warn(violation("local_data_disk_usage", warning("Stuffed", percent, warn)))
    else this.#log.info(`Local data disk usage ${percent}% is within its thresholds again`)
    return state
  }

  #thresholds(name: string): [warn: number, fail: number] {
    return [
      limitOf(this.#settings, `${name}_warn_threshold`) ?? Infinity,
      limitOf(this.#settings, `${name}_fail_threshold`) ?? Infinity,
    ]
  }
}

function keyText(table: TableSchema, key: Uint8Array): string {
  try {
    const values = partitionKeyValues(table, key)
    return table.partitionKey
      .map(({ type }, index) => cqlLiteral(type, values[index] ?? null).replace(/^'(.*)'$/s, "$1"))
      .join(":")
  } catch {
    // A key that cannot be printed must not fail the flush.
    return `0x${Buffer.from(key).toString("hex")}`
  }
}
