// Wires the parts that decide what compaction may purge, and that refuse the writes which could undo a purge
// (docs/internals/purging.md).
import { ClockJumps } from "../../coordinator/purging/clock-jumps.ts"
import { DeadData } from "../../coordinator/purging/dead-data.ts"
import { HeldTombstones } from "../../coordinator/purging/held-tombstones.ts"
import { PurgePolicy, type PurgePolicyOptions } from "../../coordinator/purging/purge-policy.ts"
import { ViewProofs } from "../../coordinator/purging/view-proofs.ts"
import { RepairProofs } from "../../coordinator/repair/repair-proofs.ts"
import type { RepairRecords } from "../../coordinator/repair/repair-records.ts"
import type { PurgeChecks } from "../../coordinator/requests/coordinator-deps.ts"
import type { ViewManager } from "../../coordinator/views/view-manager.ts"
import { DelayedWrites } from "../../coordinator/writes/delayed-writes.ts"
import type { StoreEvents } from "../../data/store/local-store.ts"
import type { NodeStore } from "../ports.ts"
import { stateFile } from "../support/state-file.ts"
import type { Base } from "./base.ts"
import type { ClusterParts } from "./wire-cluster.ts"

export interface PurgingParts extends PurgeChecks {
  readonly proofs: RepairProofs
  readonly policy: PurgePolicy
  readonly delayedWrites: DelayedWrites
  readonly clockJumps: ClockJumps
  readonly held: HeldTombstones
  readonly deadData: DeadData
  readonly events: Required<Pick<StoreEvents, "purgeableBefore" | "purgesOnProof" | "purging">>
  /** Must be called periodically. */
  tick(): void
}

export function wirePurging(
  { ports: { clock, disk }, config, log }: Base,
  cluster: ClusterParts,
  views: ViewManager,
  records: RepairRecords,
  store: () => NodeStore,
): PurgingParts {
  const { self, router, metadata, heartbeats, storeHealth } = cluster
  const common = { self, router, metadata, clock, skewMs: (node: number) => cluster.clockSkew.skewMs(node) }
  const delayedWrites = new DelayedWrites(common)
  const proofs: RepairProofs = new RepairProofs({
    ...common,
    rollbacks: () => cluster.peerAges.rollbacks,
    canStore: () => storeHealth.canStore,
    trustedSeconds: () => policy.trustedSeconds(),
    refuseEarlierCopies: (table) => delayedWrites.refuseEarlierCopies(table),
  })
  const viewProofs = new ViewProofs({ ...common, proofs, views })
  const clockJumps = new ClockJumps(clock, stateFile(disk, config.dataDirectory, "clock"))
  cluster.clockSkew.ownSpan = () => clockJumps.watched
  const policy = new PurgePolicy({
    ...common,
    proofs,
    viewProofs,
    hasAutoRepair: config.autoRepair !== false,
    isAlive: (node) => heartbeats.isAlive(node),
    canStore: (node) => (node === self ? storeHealth.canStore : heartbeats.canStore(node)),
    jumpSeconds: () => clockJumps.lagSeconds,
    leadSeconds: cluster.purgeLagSeconds,
  })
  const { held, deadData } = wireReports(common, policy, store, log)
  return {
    proofs,
    policy,
    delayedWrites,
    clockJumps,
    held,
    deadData,
    admit: (mutation, sender, beganMicros, kind, proofId) => {
      delayedWrites.check(mutation, sender, beganMicros, kind)
      return proofId !== undefined && proofs.admitRepair(mutation, proofId)
    },
    arrived: (mutation, isReadRepair) => proofs.arrived(mutation, isReadRepair),
    // A proof is more exact, because an old tombstone that arrives lowers it. Only the record survives a restart.
    repairedBefore: (table, range) => proofs.boundOf(table, range) || records.repairedAt(table, range),
    trustedSeconds: () => policy.trustedSeconds(),
    slowestClockSeconds: () => policy.slowestClockSeconds(),
    adviceFor: (table) => held.adviceFor(table),
    events: {
      purgeableBefore: (table) => policy.purgeableBefore(table),
      purgesOnProof: (table) => policy.purgesOnProof(table),
      purging: ({ id }, beforeSeconds) => delayedWrites.purging(id, beforeSeconds, proofs.provenAtMs(id)),
    },
    tick: () => {
      for (const span of cluster.clockSkew.peerSpans()) clockJumps.adopt(span)
      void clockJumps.tick()
      viewProofs.tick()
      held.tick()
      deadData.tick()
    },
  }
}

/** The parts that tell operators why dead data still takes space. */
function wireReports(
  common: Pick<PurgePolicyOptions, "self" | "metadata" | "clock" | "skewMs">,
  policy: PurgePolicy,
  store: () => NodeStore,
  log: Base["log"],
): Pick<PurgingParts, "held" | "deadData"> {
  const held = new HeldTombstones({
    ...common,
    policy,
    heldBytes: (table) => store().operations.heldBytes(table),
    warn: (line) => log.warn(line),
  })
  const deadData = new DeadData({
    ...common,
    held,
    deadBytes: (table) => store().operations.deadBytes(table),
    diskBytes: (table) => store().stats(table).diskBytes,
    warn: (line) => log.warn(line),
  })
  return { held, deadData }
}
