// Wires anti-entropy repair (coordinator/repair/): the digest exchange, repair commands and the automatic schedule.
import type { Prepared } from "../../cql/plan.ts"
import type { NodeCoordinator } from "../../coordinator/node-coordinator.ts"
import { DigestExchange, type DigestExchangeOptions } from "../../coordinator/repair/digest-exchange.ts"
import { RepairCommands } from "../../coordinator/repair/repair-commands.ts"
import { RepairHistory } from "../../coordinator/repair/repair-history.ts"
import type { RepairRecords } from "../../coordinator/repair/repair-records.ts"
import { RepairSchedule, type RepairScheduleOptions } from "../../coordinator/repair/repair-schedule.ts"
import { Repairs } from "../../coordinator/repair/repairs.ts"
import type { TimedStore } from "../../coordinator/requests/timed-store.ts"
import type { NodeConfig } from "../settings/config.ts"
import type { InternalSizes } from "../../data/internal-sizes.ts"

export interface RepairingParts {
  readonly repairs: Repairs
  readonly repairCommands: RepairCommands
  /** Null if automatic repair is off. */
  readonly repairSchedule: RepairSchedule | null
}

export interface WireRepairsOptions extends Omit<
  DigestExchangeOptions,
  "writesOf" | "writesSettled" | "oldestUnfinishedSeconds"
> {
  readonly store: TimedStore
  readonly records: RepairRecords
  readonly hasHeldTombstones: RepairScheduleOptions["hasHeldTombstones"]
  readonly coordinator: NodeCoordinator
  readonly compile: (text: string) => Prepared
  readonly log: (line: string) => void
  readonly config: NodeConfig
  readonly sizes: InternalSizes
}

export function wireRepairs(options: WireRepairsOptions): RepairingParts {
  const { store, coordinator, config } = options
  const digests = new DigestExchange({
    ...options,
    writesOf: (table, range) => store.writesIn(table, range),
    writesSettled: () => store.writesSettled(),
    oldestUnfinishedSeconds: (table) => coordinator.unfinishedUpdates.oldestSeconds(table),
  })
  const repairs = new Repairs({
    ...options,
    digests,
    reconcile: (command, replicas, sink) => coordinator.reconcile(command, replicas, sink),
  })
  const repairCommands = new RepairCommands({ ...options, repairs, history: new RepairHistory(options) })
  const repairSchedule =
    config.autoRepair === false
      ? null
      : new RepairSchedule({ ...options, repairs, everySeconds: config.tuning?.repairEverySeconds })
  return { repairs, repairCommands, repairSchedule }
}
