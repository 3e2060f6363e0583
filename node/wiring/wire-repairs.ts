// Wires anti-entropy repair (coordinator/repair/): the digest exchange, repair commands and the automatic schedule.
import type { Prepared } from "../../cql/plan.ts"
import type { NodeCoordinator } from "../../coordinator/node-coordinator.ts"
import { DigestExchange, type DigestExchangeOptions } from "../../coordinator/repair/digest-exchange.ts"
import { KeptHashes } from "../../coordinator/repair/kept-hashes.ts"
import { RepairCommands } from "../../coordinator/repair/repair-commands.ts"
import { RepairHistory } from "../../coordinator/repair/repair-history.ts"
import type { RepairRecords } from "../../coordinator/repair/repair-records.ts"
import { RepairSchedule, type RepairScheduleOptions } from "../../coordinator/repair/repair-schedule.ts"
import { Repairs } from "../../coordinator/repair/repairs.ts"
import { RowExchange } from "../../coordinator/repair/row-exchange.ts"
import type { TimedStore } from "../../coordinator/requests/timed-store.ts"
import type { NodeConfig } from "../settings/config.ts"

export interface RepairingParts {
  readonly repairs: Repairs
  readonly repairCommands: RepairCommands
  /** Null if automatic repair is off. */
  readonly repairSchedule: RepairSchedule | null
}

export interface WireRepairsOptions extends Omit<
  DigestExchangeOptions,
  "kept" | "writesOf" | "writesSettled" | "oldestUnfinishedSeconds"
> {
  readonly store: TimedStore
  readonly records: RepairRecords
  readonly hasHeldTombstones: RepairScheduleOptions["hasHeldTombstones"]
  readonly coordinator: NodeCoordinator
  readonly compile: (text: string) => Prepared
  readonly log: (line: string) => void
  readonly config: NodeConfig
}

export function wireRepairs(options: WireRepairsOptions): RepairingParts {
  const { store, coordinator, config } = options
  const kept = new KeptHashes(options.clock, options.sizes.repairHashBytes)
  const writesSettled = (): Promise<void> => store.writesSettled()
  const digests = new DigestExchange({
    ...options,
    writesOf: (table, range) => store.writesIn(table, range),
    writesSettled,
    kept,
    oldestUnfinishedSeconds: (table) => coordinator.unfinishedUpdates.oldestSeconds(table),
  })
  const repairs = new Repairs({
    ...options,
    digests,
    rows: new RowExchange({ ...options, kept, writesSettled }),
    reconcile: (command, replicas, sink) => coordinator.reconcile(command, replicas, sink),
  })
  const repairCommands = new RepairCommands({ ...options, repairs, history: new RepairHistory(options) })
  const repairSchedule =
    config.autoRepair === false
      ? null
      : new RepairSchedule({ ...options, repairs, everySeconds: config.tuning?.repairEverySeconds })
  return { repairs, repairCommands, repairSchedule }
}
