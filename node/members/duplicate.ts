// A duplicate is a process whose host id still answers at another address, because it runs on a copy of that node's
// disk. Its peers refuse it (runtime/peer-book.ts), and it stops (wiring/stale-data.ts).
//
// It also records the refusal in the state file `duplicate`. Otherwise a service manager would restart it until the
// original is down for a moment, and it would then pass for a node that has moved.
import type { Disk } from "../../runtime/disk.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import type { NodeConfig } from "../settings/config.ts"
import { readStateFile, removeStateFile, writeStateFile } from "../support/state-file.ts"
import { JoinRefusedError } from "./membership.ts"

const FILE = "duplicate"

/** Serialized as JSON; property names are part of the format. */
interface Refusal {
  /** The address and port at which the host id answered. */
  readonly holder: string
}

export function duplicateReason(holder: string): string {
  return (
    `The host id of this node is in use at ${holder}, so one of the two data directories is a copy. To run copies as ` +
    "a cluster of their own, use belvedere separate-copy. To let this node take over instead, stop the other one for " +
    `good and delete the file "${FILE}" in this node's data directory`
  )
}

export function recordDuplicate(disk: Disk, directory: string, holder: string): Promise<void> {
  return writeStateFile(disk, directory, FILE, { holder } satisfies Refusal)
}

export function forgetDuplicate(disk: Disk, directory: string): void {
  removeStateFile(disk, directory, FILE)
}

/** Throws JoinRefusedError if the directory was refused before, unless it is now restored at the holder's address. */
export function refuseKnownDuplicate(disk: Disk, { dataDirectory, broadcastAddress, listenPort }: NodeConfig): void {
  const refusal = readStateFile(disk, `${dataDirectory}/${FILE}`) as Refusal | null
  if (refusal !== null && refusal.holder !== formatEndpoint(broadcastAddress, listenPort))
    throw new JoinRefusedError(duplicateReason(refusal.holder))
  forgetDuplicate(disk, dataDirectory)
}
