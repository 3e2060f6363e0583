// A keyspace's replication options (strategy and replication factors), parsed once per metadata snapshot.
import type { Epoch } from "../../data/schema/schema.ts"

export type ReplicationKind = "local" | "simple" | "networkTopology"

export interface Replication {
  readonly kind: ReplicationKind
  /** The configured total number of replicas. A smaller cluster has fewer actual replicas, and cannot reach ALL. */
  readonly factor: number
  /** Replicas by data centre; empty unless NetworkTopologyStrategy. */
  readonly dataCenters: ReadonlyMap<string, number>
  /** Whether the replicas are on different machines wherever there are enough (replication-changes.ts). */
  readonly isSpread: boolean
  /** Epoch of the last change of these options, or 0 for the built-in system keyspaces. */
  readonly since: Epoch
  /**
   * The replication that reads use while data moves after an ALTER KEYSPACE, or null if reads use this one. Reads
   * cannot switch immediately: added replicas lack the earlier writes, and after a reduction the remaining replicas may
   * lack writes that only the dropped ones have.
   *
   * While the data is streamed, this object holds the new options and `readers` the old ones. In the switch step
   * (moves.ts), the two are swapped.
   */
  readonly readers: Replication | null
  /**
   * Set while data is streamed for a change that lowers the factor of one of several centres. A write may be only there
   * (docs/internals/movements-in-centres.md), where later moves would no longer look for it.
   */
  readonly shrinksCentre?: boolean
}

export const LOCAL_REPLICATION: Replication = {
  kind: "local",
  factor: 1,
  dataCenters: new Map(),
  isSpread: false,
  since: 0,
  readers: null,
}

/** The replication map as stored in system_schema.keyspaces. */
export type ReplicationOptions = Readonly<Record<string, string>>

/**
 * Parses a replication map, as Cassandra places it. An unknown strategy class is treated as LocalStrategy.
 * REQUIRES: the options were validated when the keyspace was created or altered.
 */
export function parseReplication(
  options: ReplicationOptions,
  since: Epoch,
  readers: Replication | null = null,
): Replication {
  const strategy = (options["class"] ?? "").split(".").at(-1)
  if (strategy === "SimpleStrategy") {
    return {
      kind: "simple",
      factor: Number(options["replication_factor"] ?? "1"),
      dataCenters: new Map(),
      isSpread: false,
      since,
      readers,
    }
  }
  if (strategy !== "NetworkTopologyStrategy") return { ...LOCAL_REPLICATION, since }
  const dataCenters = new Map<string, number>()
  let factor = 0
  for (const [name, value] of Object.entries(options)) {
    if (name === "class") continue
    const count = Number(value)
    if (count === 0) continue
    dataCenters.set(name, count)
    factor += count
  }
  return { kind: "networkTopology", factor, dataCenters, isSpread: false, since, readers }
}

/**
 * The configured replicas in one data centre. SimpleStrategy ignores data centres, so its whole factor counts as local.
 */
export function factorOf(replication: Replication, dataCenter: string): number {
  return replication.kind === "networkTopology" ? (replication.dataCenters.get(dataCenter) ?? 0) : replication.factor
}

/**
 * Whether the data centres derive views and move ranges on their own, as they do from 0.10.0. The metadata state machine
 * asks this instead of the upgrade gate (release.ts), because a log entry must have the same result in every release.
 */
export function hasHomes({ release = 0 }: { readonly release?: number }): boolean {
  return release >= 14
}
